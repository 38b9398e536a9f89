package docs_test

import (
	"os"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/findings"
)

func TestDocsExplainEachFinding(t *testing.T) {
	t.Chdir(topFolder)
	page, err := os.ReadFile("docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, code := range findings.Codes {
		if !strings.Contains(string(page), "`"+string(code)+"`") {
			t.Errorf("docs/monitoring.md lacks %s", code)
		}
	}
}
