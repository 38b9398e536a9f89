// Package browsertest tests the dashboard in headless Chromium. It is a module of
// its own, so that programs with the dashboard do not depend on what drives the browser.
package browsertest
