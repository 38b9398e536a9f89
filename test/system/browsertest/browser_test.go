package browsertest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/css"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testquick"
)

// patience is how long something may take that is to happen.
const patience = 30 * time.Second

// browser is one tab of a headless Chromium. What its console says against the
// page is kept.
type browser struct {
	t   *testing.T
	ctx context.Context

	mu   sync.Mutex
	said []string
}

// chromium is the process in which all tests have their tabs, because its start costs more than most tests.
var chromium struct {
	once sync.Once
	ctx  context.Context
	stop context.CancelFunc
	err  error
}

// headlessShell is Debian's Chromium without the browser's own windows, which take much of the processor although nobody
// sees them. The script of that name in /usr/bin would leave it running when it is killed.
const headlessShell = "/usr/lib/chromium/chromium-headless-shell"

// findChromium prefers the headless shell in a quick run, and the whole browser in a long one.
func findChromium() (path string, err error) {
	for _, name := range testlong.Size([]string{headlessShell, "chromium"}, []string{"chromium", headlessShell}) {
		if path, err = exec.LookPath(name); err == nil {
			break
		}
	}
	return path, err
}

func startChromium(path string) error {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.StartTimeout(2*patience),
		chromedp.Flag("disable-dev-shm-usage", true), chromedp.Flag("force-color-profile", "srgb"), chromedp.WindowSize(1200, 800),
		chromedp.Flag("disable-site-isolation-trials", true), chromedp.Flag("renderer-process-limit", "1"), // or each page starts a process
		chromedp.Flag("enable-features", "NetworkServiceInProcess2"), chromedp.Flag("in-process-gpu", true)) // fewer messages between processes
	alloc, stop := chromedp.NewExecAllocator(context.Background(), options...)
	chromium.stop = stop
	chromium.ctx, _ = chromedp.NewContext(alloc, chromedp.WithErrorf(func(string, ...any) {})) // it does not know all events of a new Chromium
	return chromedp.Do(chromium.ctx)
}

func TestMain(m *testing.M) {
	testquick.Prepare()
	m.Run()
	if chromium.stop != nil {
		chromium.stop()
	}
}

func newBrowser(t *testing.T) *browser {
	t.Helper()
	path, err := findChromium()
	if err != nil {
		if os.Getenv("CHRONOS_BROWSER") == "required" {
			t.Fatal("chromium is missing: apt-get install chromium-headless-shell")
		}
		t.Skip("chromium is missing: apt-get install chromium-headless-shell")
	}
	chromium.once.Do(func() { chromium.err = startChromium(path) })
	if chromium.err != nil {
		t.Fatal(chromium.err)
	}
	ctx, cancel := chromedp.NewContext(chromium.ctx, chromedp.WithNewWindow(false))
	t.Cleanup(cancel)
	b := &browser{t: t, ctx: ctx}
	// Unlike chromedp.Console, a listener has each complaint before the next command returns.
	if err := chromedp.Listen(ctx, b.listen); err != nil { // opens the tab; it lives as long as this context
		t.Fatal(err)
	}
	// chromedp subscribes to each request and style sheet, which no test reads. The console still reports failed requests.
	b.call(network.Disable, cdp.Empty{})
	b.call(css.Disable, cdp.Empty{})
	b.call(page.BringToFront, cdp.Empty{}) // a hidden tab gets no animation frames
	return b
}

func (b *browser) listen(ev any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch ev := ev.(type) {
	case *runtime.EventExceptionThrown:
		thrown := &chromedp.ExceptionError{ExceptionDetails: ev.ExceptionDetails}
		b.said = append(b.said, "exception: "+thrown.Error())
	case *log.EventEntryAdded:
		if ev.Entry.Level == log.EntryLevelError || ev.Entry.Level == log.EntryLevelWarning {
			b.said = append(b.said, fmt.Sprintf("%s: %s (%s)", ev.Entry.Source, ev.Entry.Text, ev.Entry.URL))
		}
	case *runtime.EventConsoleAPICalled:
		if ev.Type == runtime.ConsoleAPICalledTypeError || ev.Type == runtime.ConsoleAPICalledTypeWarning {
			b.said = append(b.said, fmt.Sprintf("console: %d arguments", len(ev.Args)))
		}
	}
}

// complaints are what the console said since the last call.
func (b *browser) complaints() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := b.said
	b.said = nil
	return out
}

// run returns the value of an action. It fails the test if the action fails or hangs.
func (b *browser) run[T any](action chromedp.Action[T]) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, 2*patience)
	defer cancel()
	v, err := chromedp.Run(ctx, action)
	if err != nil {
		b.t.Fatal(err)
	}
	return v
}

// call is run for a command of the protocol, where chromedp has no action.
func (b *browser) call[P, R any](command cdp.Command[P, R], params P) R {
	b.t.Helper()
	return b.run(func(ctx context.Context, tab *chromedp.Target) (R, error) {
		return cdp.Call(ctx, tab, command, params)
	})
}

func eval[T any](b *browser, js string) T {
	b.t.Helper()
	return b.run(chromedp.Evaluate[T](js))
}

// wait waits until an expression is true.
func (b *browser) wait(js string) {
	b.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if eval[bool](b, "Boolean("+js+")") {
			return
		}
	}
	b.t.Fatalf("the page has:\n%s\nand in vain was waited for: %s", eval[string](b, "document.body.innerText.replace(/\\s+/g, ' ')"), js)
}

func quote(s string) string {
	out, _ := json.Marshal(s)
	return string(out)
}

// has waits until an element has a text.
func (b *browser) has(selector, text string) {
	b.t.Helper()
	b.wait(fmt.Sprintf("[...document.querySelectorAll(%s)].some((e) => e.innerText.includes(%s))", quote(selector), quote(text)))
}

func (b *browser) lacks(selector, text string) {
	b.t.Helper()
	b.wait(fmt.Sprintf("![...document.querySelectorAll(%s)].some((e) => e.innerText.includes(%s))", quote(selector), quote(text)))
}

// open goes to a page, by what follows #/ in its address.
func (b *browser) open(base, fragment string) {
	b.t.Helper()
	b.run(chromedp.Steps(chromedp.Navigate("about:blank"), chromedp.Navigate(base+"#/"+fragment)))
	b.settled()
}

// visit is open as a link does it, without loading the scripts again.
func (b *browser) visit(fragment string) {
	b.t.Helper()
	eval[bool](b, "(document.querySelector('main').replaceChildren(), history.pushState(null, '', "+quote("#/"+fragment)+"), dispatchEvent(new Event('hashchange')))")
	b.settled()
}

// quiet fails the test if the console has complained.
func (b *browser) quiet() {
	b.t.Helper()
	if said := b.complaints(); len(said) > 0 {
		b.t.Errorf("the console says:\n%s", strings.Join(said, "\n"))
	}
}

// drawn waits until the page has adapted to its size, charts included.
func (b *browser) drawn() {
	b.t.Helper()
	b.run(chromedp.Evaluate[chromedp.Void]("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))", chromedp.EvalAwaitPromise))
}

// settled waits until the page shows what it has read.
func (b *browser) settled() {
	b.t.Helper()
	b.wait("document.querySelector('main h1') && !document.querySelector('main').hasAttribute('aria-busy')")
}

// click clicks on an element that nothing covers. It happens in one step of the page:
// what is read meanwhile cannot move the element away (see press for that).
func (b *browser) click(selector string) {
	b.t.Helper()
	b.wait(fmt.Sprintf(`(() => { const e = document.querySelector(%s); if (!e || e.disabled) return false;
		e.scrollIntoView({ block: 'center', inline: 'center', behavior: 'instant' });
		const [r] = e.getClientRects(); // of a link that wraps, the first line
		if (!r || !e.contains(document.elementFromPoint(r.left + r.width / 2, r.top + r.height / 2))) return false;
		e.focus(); e.click(); return true; })()`, quote(selector)))
}

// press holds the mouse down on an element for a while.
func (b *browser) press(selector string, d time.Duration) {
	b.t.Helper()
	b.wait(fmt.Sprintf("document.querySelector(%s)", quote(selector)))
	at := eval[[]float64](b, fmt.Sprintf(`(() => { const e = document.querySelector(%s); e.scrollIntoView({ block: 'center', behavior: 'instant' });
		const r = e.getBoundingClientRect(); return [r.left + r.width / 2, r.top + r.height / 2]; })()`, quote(selector)))
	mouse := func(what input.DispatchMouseEventType) chromedp.Action[chromedp.Void] {
		return chromedp.MouseEvent(what, at[0], at[1], chromedp.ButtonLeft, chromedp.ClickCount(1))
	}
	b.run(mouse(chromedp.MousePressed))
	time.Sleep(d)
	b.run(mouse(chromedp.MouseReleased))
}

// button clicks on one by its accessible name.
func (b *browser) button(name string) {
	b.t.Helper()
	b.click(`button[aria-label="` + name + `"]`)
}

func (b *browser) confirm() {
	b.t.Helper()
	b.click("#dialog-confirm")
	b.dialogClosed()
}

// dialogClosed waits until the page has handled the dialog's close event, which comes a moment
// after it has closed. The page then empties the dialog and moves the focus.
func (b *browser) dialogClosed() {
	b.t.Helper()
	b.wait("!document.querySelector('dialog').open && !document.querySelector('dialog form')")
}

// set gives a field a value, as if it had been chosen or typed.
func (b *browser) set(selector, value string) {
	b.t.Helper()
	eval[bool](b, fmt.Sprintf(`(() => { const e = document.querySelector(%s); e.value = %s;
		for (const name of ['input', 'change']) e.dispatchEvent(new Event(name, { bubbles: true })); return true; })()`, quote(selector), quote(value)))
}

func (b *browser) keys(keys string) { b.t.Helper(); b.run(chromedp.KeyEvent(keys)) }

// focus is what has the focus, by its name.
func (b *browser) focus() string {
	b.t.Helper()
	return eval[string](b, "(document.activeElement.getAttribute('aria-label') || document.activeElement.innerText || document.activeElement.id || document.activeElement.tagName).trim()")
}

func (b *browser) tabTo(name string) {
	b.t.Helper()
	for range 120 {
		if b.focus() == name {
			return
		}
		b.keys(kb.Tab)
	}
	b.t.Fatalf("no way to %q by the tab key", name)
}

// look sets the size of the window and the theme of the system.
func (b *browser) look(width, height int64, theme string) {
	b.t.Helper()
	b.run(chromedp.EmulateViewport(width, height))
	b.call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: theme}}})
}

func (b *browser) shot() []byte {
	b.t.Helper()
	return b.run(chromedp.CaptureScreenshot())
}

func unexpected(said []string, allowed ...string) (out []string) {
	for _, s := range said {
		ok := false
		for _, a := range allowed {
			ok = ok || strings.Contains(s, a)
		}
		if !ok {
			out = append(out, s)
		}
	}
	return out
}
