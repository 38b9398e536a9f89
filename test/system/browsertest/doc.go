// Package browsertest tests the dashboard in headless Chromium.
package browsertest
