package store

import "github.com/chronos-go/chronos/store/internal/statedir"

// Survey is what the files of a state say before it is opened.
type Survey = statedir.Survey

// SurveyFiles looks at the state in dir, and changes nothing. It leaves damage for Open to report.
func SurveyFiles(dir string) Survey { return statedir.In(dir).Survey() }
