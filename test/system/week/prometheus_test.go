//go:build week

package week

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testport"
)

// pager keeps the alerts that Prometheus has fired.
type pager struct {
	mu     sync.Mutex
	alerts []alert
	firing map[string]int // by labels: the index in alerts
}

const prometheusConfig = `
global: {scrape_interval: %[1]dms, scrape_timeout: %[1]dms, evaluation_interval: %[1]dms}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: chronos
    static_configs: [{targets: [%[2]s]}]
`

// startPrometheus scrapes the workers once in each compressed minute, and reports to the pager.
func (w *week) startPrometheus() {
	rules, err := os.ReadFile(filepath.Join(repository, "prometheus", "alerts.yml"))
	w.must(err)
	var targets []string
	for _, n := range w.workers {
		targets = append(targets, fmt.Sprintf("%q", n.http))
	}
	w.write("alerts.yml", []byte(compress(string(rules), *minute)))
	config := w.write("prometheus.yml", fmt.Appendf(nil, prometheusConfig, minute.Milliseconds(), strings.Join(targets, ", ")))
	address := testport.Addr(w)
	w.launch("prometheus", nil, "prometheus", "--config.file", config, "--web.listen-address", address, "--storage.tsdb.path", filepath.Join(w.dir, "prometheus"))
	w.prometheus = "http://" + address
	w.repeat(*minute/2, func() {
		var answer struct {
			Data struct{ Alerts []prometheusAlert }
		}
		if getJSON(w.prometheus+"/api/v1/alerts", &answer) == nil {
			w.page(answer.Data.Alerts)
		}
	})
}

type prometheusAlert struct {
	State               string
	Labels, Annotations map[string]string
}

// page notes which alerts have begun and ended.
func (w *week) page(current []prometheusAlert) {
	p := &w.pager
	p.mu.Lock()
	defer p.mu.Unlock()
	firing := map[string]int{}
	for _, a := range current {
		if a.State != "firing" {
			continue
		}
		labels := fmt.Sprint(a.Labels)
		i, known := p.firing[labels]
		if !known {
			i = len(p.alerts)
			p.alerts = append(p.alerts, alert{name: a.Labels["alertname"], kind: a.Labels["kind"], summary: a.Annotations["summary"], raised: time.Now()})
			w.say("  ALERT %s: %s", p.alerts[i].name, p.alerts[i].summary)
		}
		firing[labels] = i
	}
	for labels, i := range p.firing {
		if _, still := firing[labels]; !still {
			p.alerts[i].cleared = time.Now()
			w.say("  cleared %s %s", p.alerts[i].name, p.alerts[i].kind)
		}
	}
	p.firing = firing
}

func (p *pager) all() []alert {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.alerts)
}

func (p *pager) fires(a alarm) bool {
	return slices.ContainsFunc(p.all(), func(x alert) bool { return a.matches(x) && x.cleared.IsZero() })
}

// seesAllWorkers reports whether Prometheus has heard from each worker that it is ready.
func (w *week) seesAllWorkers() bool {
	var answer struct {
		Data struct{ Result []json.RawMessage }
	}
	return getJSON(w.prometheus+"/api/v1/query?query=chronos_ready==1", &answer) == nil && len(answer.Data.Result) == len(w.workers)
}

func getJSON[T any](url string, answer *T) error {
	resp, err := prober.Get(url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(answer)
}
