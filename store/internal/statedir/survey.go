package statedir

import (
	"os"
	"path/filepath"
	"slices"
)

// Survey is what the files of a state say before it is opened.
type Survey struct {
	// Flushed is the log index in the Watermark, 0 if that is unknown.
	Flushed uint64
	// Logs counts Badger's logs of recent writes. A running store has a second one only for a moment.
	Logs int
	// Strays and Generations are the files and the other generations that lie beside the intact state of a clean
	// stop. A stop on a full disk can leave a generation, too. The paths begin with Name.
	Strays, Generations []string
}

// Survey leaves out what it cannot read.
func (l Layout) Survey() (s Survey) {
	gen, err := l.ReadCurrent()
	if err != nil || gen == "" {
		return s
	}
	mark, _ := os.ReadFile(filepath.Join(l.GenerationDir(gen), WatermarkName))
	s.Flushed = parseWatermark(mark)
	files, _ := listFiles(l.GenerationDir(gen))
	if s.Strays, s.Generations = l.besideClean(gen, files); len(s.Strays) > 0 {
		return s
	}
	for _, f := range files {
		if filepath.Ext(f.name) == ".mem" {
			s.Logs++
		}
	}
	return s
}

func (l Layout) besideClean(gen string, have []listedFile) (files, generations []string) {
	content, _ := os.ReadFile(l.CleanFile())
	want, err := parseClean(content, gen)
	if err != nil {
		return nil, nil
	}
	for _, f := range have {
		if !slices.ContainsFunc(want, func(listed listedFile) bool { return listed.name == f.name }) {
			files = append(files, filepath.Join(Name, gen, f.name))
		}
	}
	gens, _ := l.Generations()
	for _, other := range gens {
		if other != gen {
			generations = append(generations, filepath.Join(Name, other))
		}
	}
	if len(files)+len(generations) == 0 || checkHashes(l.GenerationDir(gen), want) != nil { // CLEAN may be the stray
		return nil, nil
	}
	return files, generations
}
