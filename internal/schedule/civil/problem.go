package civil

// Problem says why a list of days or the name of a zone is refused. The caller knows which field
// held the text, and makes an error of both.
type Problem struct {
	Reason string // what is wrong, quoting the offending part
	Hint   string // what to do
}
