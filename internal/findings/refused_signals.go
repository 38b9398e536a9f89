package findings

import "fmt"

// checkRefusedSignals reports the signals of an outbox that no handler has seen. Their senders could not learn that, so it is
// never on the list.
func (l *look) checkRefusedSignals() {
	for _, r := range l.node.RefusedSignals {
		rows := fmt.Sprintf("FROM %s WHERE held = 2 AND job = '%s'", r.Table, r.Job)
		l.add(&Finding{
			Code: SignalRefused, urgency: warning, Subject: Subject{Job: r.Job}, Since: r.Since,
			Text: sentence("job %s has refused %s from the outbox, which no handler will see; a payment may need a refund", r.Job, plural(r.Count, "signal")),
			Repair: "in your database: SELECT id, request, last_error " + rows +
				"; make up for each, and then delete its row: DELETE FROM " + r.Table + " WHERE id = ID",
		})
	}
}
