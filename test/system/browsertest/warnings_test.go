package browsertest

import (
	"testing"

	"github.com/chronos-go/chronos"
)

// A real warning takes half a minute, so the test adds one to the answers of a single process.
func TestWarningsAreShown(t *testing.T) {
	b := newBrowser(t)
	b.open(newSingle(t, chronos.Options{}, nil).base, "timeline")
	b.says(`((real) => { window.fetch = async (url, options) => {
		const answer = await real(url, options);
		if (String(url).endsWith('/findings')) return Response.json({ items: [{ code: 'no-spare-voter', severity: 'critical', subject: {} }] });
		if (!String(url).endsWith('/cluster')) return answer;
		const warnings = [{ kind: 'no_spare_voter', problem: 'node <b>c</b> is missing', advice: 'start it' }];
		return Response.json({ ...await answer.json(), warnings });
	}; return ''; })(window.fetch)`)
	b.visit("jobs")
	b.has(".tile.bad", "no spare voter")
	b.click(".tile.bad a")
	b.has(".notice.bad", "Node <b>c</b> is missing.")
	b.has(".notice.bad", "Start it")
}
