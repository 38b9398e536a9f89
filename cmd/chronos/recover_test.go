package main

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// atSurvivor returns a terminal whose server is a node.
func atSurvivor(t *testing.T, s *chronos.Scheduler) *terminal {
	h, err := chronoshttp.New(chronoshttp.Config{
		Scheduler: s, Logger: quiet, AllowBackup: true, AllowRecover: true, AllowRemoveMember: true,
		Authorize: func(*http.Request, chronoshttp.Access) (string, error) { return "ann", nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	w := newTerminal(t)
	w.transport = inProcess{http.StripPrefix("/chronos", h)}
	return w
}

func wantText(t *testing.T, out string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			t.Errorf("has no %q:\n%s", text, out)
		}
	}
}

// The lost majority in the runbook goes as the page says.
func TestLostMajority(t *testing.T) {
	page := readTranscript(t, "## Recover from a lost quorum")
	rig.InCluster(t, []string{"web-1", "web-2", "web-3"}, func(t *testing.T, c *rig.Cluster) {
		w := atSurvivor(t, c.Nodes["web-1"])
		wantText(t, w.want(exitFailed, "recover"), "a majority of the voters answers")
		time.Sleep(time.Until(rig.Epoch.Add(3 * time.Second)))
		if _, err := c.Nodes["web-1"].Put(t.Context(), chronos.Job{ID: "report", Handler: "h"}); err != nil {
			t.Fatal(err)
		}
		c.Kill("web-2", "web-3")
		file := filepath.Join(t.TempDir(), "rescued.backup")
		wantText(t, w.want(exitDone, "backup", file), "lacks the writes that have not reached")
		wantText(t, w.want(exitFailed, "backup", file), "name a file that does not exist")
		w.want(exitDone, "backups", "verify", file)
		wantText(t, w.want(exitFailed, "members", "remove", "web-2"), `"web-2", "web-3" do not answer`, "chronos recover")
		wantText(t, w.want(exitDone, "recover", "--json"), `"done":`)
		w.want(exitUsage, "recover", "--confirm", "")
		w.want(exitUsage, "recover", "--dir", os.TempDir())

		time.Sleep(time.Until(rig.Epoch.Add(2*time.Minute + 10*time.Second)))
		codes := regexp.MustCompile(`1-[0-9a-f]{12}`) // each cluster has its own
		code, shown := codes.FindString(w.want(exitDone, "recover")), codes.FindString(page.text)
		var got strings.Builder
		for _, line := range strings.SplitAfter(page.text, "\n") {
			if args, typed := strings.CutPrefix(line, "$ chronos "); typed {
				out := w.want(exitDone, strings.Fields(strings.ReplaceAll(args, shown, code))...)
				got.WriteString(line + strings.NewReplacer("2000-01-01 00:00", "2027-03-01 03:02", code, shown).Replace(out))
			}
		}
		page.compare(t, got.String())

		c.Names = []string{"web-1", "web-4", "web-5"}
		c.Open("web-4", "web-5")
		wantText(t, w.want(exitDone, "members", "remove", "web-4"), "web-4 is removed from the cluster")
		wantText(t, w.want(exitDone, "members", "remove", "web-5", "--json"), `"removed":`)
		wantText(t, w.want(exitFailed, "members", "remove", "web-1"), "the last one that votes")
	})
}

// serverDown is a transport to a server that is down.
type serverDown struct{}

func (serverDown) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("connection refused")
}

func TestRecoverWithoutAnAnswer(t *testing.T) {
	w := newTerminal(t)
	w.transport = serverDown{}
	wantText(t, w.want(exitFailed, "recover"), "connection refused", "give the address of a survivor itself")
	wantText(t, w.want(exitFailed, "recover", "--confirm", "1-5f0c93a1b2c4"), "may have begun, so repeat")
}

func TestStatusShowsZones(t *testing.T) {
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Cluster.Zone = "eu-1a" }
		f.Start("web-1")
		wantText(t, atSurvivor(t, f.Nodes["web-1"]).want(exitDone, "status"), "ADDRESS ZONE STATE", "web-1 addr-web-1 eu-1a leader")
	})
}
