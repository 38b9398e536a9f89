package apijson

// PayloadCheck is the body of a request to check a payload.
type PayloadCheck struct {
	Payload string  `json:"payload" doc:"the text to check"`
	Handler *string `json:"handler,omitempty" doc:"of a definition that is about to be put, empty for a webhook; this needs the action put, and the job need not exist. Default: that of the stored job"`
}

// PayloadMistakes is the result of that check.
type PayloadMistakes struct {
	Items []PayloadMistake `json:"items" doc:"at most 10; empty if the node has found none"`
}

// PayloadMistake is one thing that is wrong with a payload.
type PayloadMistake struct {
	Detail string `json:"detail" doc:"what is wrong, for people"`
	Line   int    `json:"line,omitempty" doc:"counted from 1; absent if the mistake has no place"`
	Column int    `json:"column,omitempty" doc:"in characters, counted from 1"`
}
