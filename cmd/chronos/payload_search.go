package main

import "net/url"

// The text of --payload-part may be personal data, and a script's output often goes to a log. So the command never
// repeats that text.

// explainPayloadSearch says what a search in payloads could not find. It says nothing for any other query.
func (c *command) explainPayloadSearch(query url.Values, isEmpty, payloadsHidden bool) {
	if query.Has("payload") && isEmpty {
		c.warn("That does not tell whether the work was done: a payload may have only an ID, and\nChronos drops the payload of a success. Search the errors with --error-part, or\nuse \"chronos runs\" with --group or --key.")
	}
	if payloadsHidden {
		c.warn("Warning: some jobs were not searched, because you may not read their payloads.")
	}
}
