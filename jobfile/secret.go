package jobfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
)

// Reference says where a secret is, because a job file never contains one. Set exactly one
// field.
type Reference struct {
	Env  string `json:"env,omitempty"`  // an environment variable
	File string `json:"file,omitempty"` // a file with the secret; one line end after it is ignored
	Keep bool   `json:"keep,omitempty"` // keep the secret that is stored for the job
}

const secretForm = `write {"env": "NAME"}, {"file": "PATH"} or, to keep what is stored, {"keep": true}`

// secret returns a function that reads {"env": NAME} or {"file": PATH}, and loads the secret from
// there into to. {"keep": true} means that the stored secret stays. Problems never quote a value, so
// a secret written in the file by mistake does not get into a log.
func secret(to *chronos.Secret) func(located) {
	return func(p located) {
		if p.value.Kind == String {
			p.problem("is written out, and secrets do not belong in a job file; %s", secretForm)
			return
		}
		given := slices.DeleteFunc(slices.Clone(p.value.Fields), func(f Field) bool {
			return f.Value.isEmpty() || (f.Name == "keep" && f.Value.word() == "false")
		})
		if len(given) != 1 {
			p.problem("is not a reference to a secret; %s", secretForm)
			return
		}
		f := given[0]
		source := located{p.decoder, join(p.path, f.Name), f.Value}
		switch {
		case f.Name == "env" && f.Value.Kind == String:
			*to = source.fromEnv()
		case f.Name == "file" && f.Value.Kind == String:
			*to = source.fromFile()
		case f.Name == "keep" && truthOf[f.Value.word()]:
			*to = chronos.SecretKept
		default:
			p.problem("is not a reference to a secret; %s", secretForm)
		}
	}
}

// optionalSecret is like secret, but takes null for no secret.
func optionalSecret(to *chronos.Secret) func(located) {
	return func(p located) {
		if !p.value.isExplicitNull() {
			secret(to)(p)
		}
	}
}

// fromEnv reads a secret from the environment variable that the reference names.
func (p located) fromEnv() chronos.Secret {
	value, ok := p.decoder.options.LookupEnv(p.value.Text)
	switch {
	case !ok:
		p.problem("names the environment variable %.80q, which is not set; set it for this process", p.value.Text)
	case value == "":
		p.problem("names the environment variable %.80q, which is empty; set it for this process", p.value.Text)
	}
	return p.checkedSecret(value)
}

// fromFile reads a secret from the file that the reference names.
func (p located) fromFile() chronos.Secret {
	b, err := p.decoder.options.ReadFile(p.value.Text)
	if err != nil {
		p.problem("cannot be read: %v", err)
		return ""
	}
	text, problem := toUTF8(b)
	if problem != nil {
		p.problem("names the file %.200q, which %s", p.value.Text, problem.Reason)
		return ""
	}
	value := strings.TrimSuffix(strings.TrimSuffix(string(text), "\n"), "\r")
	if value == "" {
		p.problem("names the file %.200q, which is empty", p.value.Text)
	}
	return p.checkedSecret(value)
}

// checkedSecret refuses the text that stands for a secret in reads.
func (p located) checkedSecret(v string) chronos.Secret {
	p.decoder.memory.keep(len(v))
	if chronos.Secret(v) == chronos.SecretKept {
		p.problem(`leads to the text that stands for a secret, not to one; write {"keep": true} to keep what is stored`)
	}
	return chronos.Secret(v)
}

// check refuses a reference that does not have exactly one field set.
func (r Reference) check() error {
	n := 0
	for _, set := range []bool{r.Env != "", r.File != "", r.Keep} {
		if set {
			n++
		}
	}
	if n != 1 {
		return fmt.Errorf("the reference to it has %d of Env, File and Keep set; set one", n)
	}
	return nil
}

// refuseBlank refuses a blank in place of several secrets. An unset variable in a template must not remove them.
func refuseBlank(read func(located)) func(located) {
	return func(p located) {
		if p.value.isEmpty() && p.value.Kind != List && !p.value.isExplicitNull() {
			p.problem("is empty; leave it out if the webhook needs none")
			return
		}
		read(p)
	}
}
