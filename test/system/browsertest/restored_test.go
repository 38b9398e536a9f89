package browsertest

import (
	"bytes"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestRestoreIsShown(t *testing.T) {
	b := newBrowser(t)
	old, s := newSingle(t, chronos.Options{}, nil), newSingle(t, chronos.Options{}, nil)
	for job, at := range map[string]time.Time{"queued": {}, "reminder": time.Now().Add(1500 * time.Millisecond)} {
		_, err := old.Put(t.Context(), chronos.Job{ID: job, Handler: "nobody"})
		old.must(err)
		_, err = old.Trigger(t.Context(), job, chronos.TriggerRequest{At: at})
		old.must(err)
	}
	var file bytes.Buffer
	old.must(old.Backup(t.Context(), &file))
	time.Sleep(1500 * time.Millisecond)
	s.must(s.Restore(t.Context(), &file))

	b.open(s.base, "jobs")
	b.has(".notice.bad", "Triggers, edits and results that came after it may be lost")
	b.click(`[data-key="restore missed"]`)
	b.has("#runs", "missed (restore)")
	b.visit("cluster")
	b.click(`.notice.bad [data-key="restore lost"]`)
	b.has("#runs", "lost (restore)")
	b.visit("jobs/queued")
	b.has("main", "from the backup of")

	b.says(`((real) => { window.fetch = async (url, options) => {
		const answer = await real(url, options);
		if (!String(url).endsWith('/cluster')) return answer;
		const st = await answer.json();
		return Response.json({ ...st, restored: { ...st.restored, ...window.restored } });
	}; return ''; })(window.fetch)`)
	for _, quiet := range []string{`{ at: '2020-01-01T00:00:00Z' }`, `{ complete: true, missed: 0, lost: 0 }`} {
		b.says(`(window.restored = ` + quiet + `, '')`)
		b.visit("timeline")
		b.visit("cluster")
		b.has("main", "Last restore")
		b.wait(`!document.querySelector('main .notice')`)
	}
	b.says(`(window.restored = { repeat_from: '2020-01-01T00:00:00Z' }, '')`)
	b.visit("jobs")
	b.has(".notice.bad", "may be lost")
	b.lacks(".notice.bad", "came after it")
	b.says(`(window.restored = { complete: true }, '')`)
	b.visit("timeline")
	b.visit("jobs")
	b.has(".notice.warn", "1 run missed")
}
