package ledger

// memoMax is how many jobs a Memo remembers.
const memoMax = 1024

// A Memo caches a boolean answer for each job that a list has met recently. Its zero value is empty.
type Memo struct{ answers map[string]bool }

// Knows reports whether Of would answer for a job without asking.
func (m *Memo) Knows(job string) bool {
	_, known := m.answers[job]
	return known
}

// Of returns the cached answer for a job, or else calls ask and caches the result.
func (m *Memo) Of(job string, ask func(job string) (bool, error)) (bool, error) {
	if answer, known := m.answers[job]; known {
		return answer, nil
	}
	answer, err := ask(job)
	if err != nil {
		return false, err
	}
	if m.answers == nil || len(m.answers) == memoMax {
		m.answers = map[string]bool{}
	}
	m.answers[job] = answer
	return answer, nil
}
