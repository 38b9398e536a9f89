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
	// Strays are the files and later generations that lie beside the intact state of a clean stop. The paths begin
	// with Name.
	Strays []string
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
	if s.Strays = l.strays(gen, files); len(s.Strays) > 0 {
		return s
	}
	for _, f := range files {
		if filepath.Ext(f.name) == ".mem" {
			s.Logs++
		}
	}
	return s
}

func (l Layout) strays(gen string, have []listedFile) (paths []string) {
	content, _ := os.ReadFile(l.CleanFile())
	want, err := parseClean(content, gen)
	if err != nil {
		return nil
	}
	for _, f := range have {
		if !slices.ContainsFunc(want, func(listed listedFile) bool { return listed.name == f.name }) {
			paths = append(paths, filepath.Join(Name, gen, f.name))
		}
	}
	current, _ := genNumber(gen)
	gens, _ := l.Generations()
	for _, other := range gens {
		if n, _ := genNumber(other); n > current {
			paths = append(paths, filepath.Join(Name, other))
		}
	}
	if len(paths) == 0 || checkHashes(l.GenerationDir(gen), want) != nil { // else CLEAN may be the stray
		return nil
	}
	return paths
}
