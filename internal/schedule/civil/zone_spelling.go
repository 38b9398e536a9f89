package civil

import (
	"fmt"
	"strings"
	"time"
)

// irregularWords are the words in IANA names that are not one capital letter and small ones.
var irregularWords = func() map[string]string {
	words := map[string]string{}
	for word := range strings.FieldsSeq(`ACT BajaNorte BajaSur CDT CET CHAT ComodRivadavia CST DeNoronha DumontDUrville EasterIsland EDT EET EST
		GB GMT HST IN LHI McMurdo MDT MET MST NSW NZ PDT PRC PST ROC ROK SU UCT US UTC WET au es of`) {
		words[strings.ToLower(word)] = word
	}
	return words
}()

// Misspelled says what is wrong with a name that differs from an IANA name only in the case of its
// letters, and returns nil for other names. Such a name loads where file names ignore case, as on
// macOS, and nowhere else.
func Misspelled(name string) *Problem {
	var buffer [maxZoneName]byte
	spelled := appendSpelled(buffer[:0], name)
	if string(spelled) == name || !zoneName(name) {
		return nil
	}
	right := string(spelled)
	if _, err := time.LoadLocation(right); err != nil || right == "Local" {
		return nil
	}
	return &Problem{fmt.Sprintf("%q differs from the IANA name in upper and lower case", name), "write " + right}
}

// appendSpelled appends name to out, in the case in which IANA writes it.
func appendSpelled(out []byte, name string) []byte {
	for i := 0; i < len(name); i++ {
		begin := len(out)
		for ; i < len(name) && 'a' <= name[i]|0x20 && name[i]|0x20 <= 'z'; i++ {
			out = append(out, name[i]|0x20)
		}
		if word := out[begin:]; irregularWords[string(word)] != "" {
			copy(word, irregularWords[string(word)])
		} else if len(word) > 0 {
			word[0] &^= 0x20
		}
		if i < len(name) {
			out = append(out, name[i])
		}
	}
	return out
}
