package jobfile

import (
	"os"
)

// Options say where the values of secrets come from. The zero value uses the environment and
// the files of the process.
type Options struct {
	// LookupEnv returns the variable of {"env": NAME}. Default os.LookupEnv.
	LookupEnv func(name string) (string, bool)
	// ReadFile reads the file of {"file": PATH}. With the default, os.ReadFile, whoever can
	// write the job file can have any file sent that the process can read. To prevent that, use
	// (*os.Root).ReadFile.
	ReadFile func(path string) ([]byte, error)
}

// withDefaults returns the options with unset functions replaced by those of package os.
func (o Options) withDefaults() Options {
	if o.LookupEnv == nil {
		o.LookupEnv = os.LookupEnv
	}
	if o.ReadFile == nil {
		o.ReadFile = os.ReadFile
	}
	return o
}
