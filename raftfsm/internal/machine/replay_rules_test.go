package machine

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// levelRules returns the rules that replay_rules.go declares, by name. So a new one cannot be forgotten here.
func levelRules(t *testing.T) map[string]levelRule {
	file, err := parser.ParseFile(token.NewFileSet(), "replay_rules.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	rules := map[string]levelRule{}
	for _, decl := range file.Decls {
		block, ok := decl.(*ast.GenDecl)
		if !ok || block.Tok != token.CONST || !block.Lparen.IsValid() {
			continue
		}
		if block.Specs[0].(*ast.ValueSpec).Names[0].Name == "level1" {
			continue
		}
		level, err := strconv.Atoi(strings.Trim(strings.TrimPrefix(block.Doc.Text(), "The rules of feature level"), " .\n"))
		if err != nil {
			t.Fatal(err)
		}
		for i, spec := range block.Specs {
			rules[spec.(*ast.ValueSpec).Names[0].Name] = levelRule(level*rulesPerLevel + i)
		}
	}
	if rules["timedResumeKeepsSkip"] != timedResumeKeepsSkip {
		t.Fatalf("the rules are misread: %v", rules)
	}
	return rules
}

// noticedBy names a log that notices a rule, for the rules without a log of their own name. It only saves the search
// through all logs.
var noticedBy = map[levelRule]string{
	jobsHaveKinds:                  "attemptsHaveLockModes",
	keysHaveLanes:                  "level5-busy4068",
	linesHaveAge:                   "level5-busy4059",
	parentsHaveGroups:              "level5-random0",
	postponingIsNoFailure:          "level5-groups5008",
	pruningIsNoted:                 "level5-busy4059",
	replaceReachesStarted:          "level5-busy4068",
	singleChangesAreNotable:        "editKeepsSameQueues",
	triggersWaitBehindOverdue:      "level5-busy4059",
	unlistedForgetsPreviousSuccess: "level5-groups5129",
	unsuccessfulAreListed:          "level5-busy4059",
	auditLogHasLastWord:            "level9-varied0",
	itemsRepairNoRuns:              "level6-varied0",
}

// TestLevelRules: for each rule, a recorded log notices if it begins a level too early. So nobody can remove a
// check of the feature level, or add a rule that no log of the level before it reaches.
func TestLevelRules(t *testing.T) {
	t.Parallel()
	logs := recordedLogs(t)
	for name, rule := range levelRules(t) {
		t.Run(name, func(t *testing.T) {
			expected := cmp.Or(noticedBy[rule], name) + ".gz"
			candidates := slices.DeleteFunc(slices.Clone(logs), func(file string) bool { return filepath.Base(file) != expected })
			if len(candidates) == 0 {
				candidates = logs
			}
			notices := func(file string) bool {
				d := newDigester(t)
				defer d.st.Close() // a search would otherwise keep hundreds of stores open
				d.earlyRule = rule
				return readRecording(t, file).replayOn(d) != nil
			}
			if !slices.ContainsFunc(candidates, notices) {
				t.Error("no log notices; testdata/logs/README.md says how to record one")
			}
		})
	}
}
