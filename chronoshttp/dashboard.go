package chronoshttp

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"html"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

// The dashboard: static files, which call the API. Its pages are told apart by
// what follows # in the address, so that it works under any prefix. assets/uplot has
// three unchanged files of the npm package uplot.
//
//go:embed assets
var assetFiles embed.FS

type asset struct {
	body  []byte
	media string
	tag   string
}

func newAsset(body []byte, media string) asset {
	sum := sha256.Sum256(body)
	return asset{body: body, media: media, tag: `"` + hex.EncodeToString(sum[:8]) + `"`}
}

var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
	".txt": "text/plain; charset=utf-8",
}

// loadAssets reads the files of the dashboard, which are embedded in the program.
func loadAssets() map[string]asset {
	out := map[string]asset{}
	err := fs.WalkDir(assetFiles, "assets", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		body, err := assetFiles.ReadFile(name)
		if err != nil {
			return err
		}
		out["/"+name] = newAsset(body, mediaTypes[path.Ext(name)])
		return nil
	})
	if err != nil {
		panic(err) // an embedded file can be read
	}
	out["/"] = out["/assets/index.html"]
	delete(out, "/assets/index.html")
	return out
}

// findAsset returns the file of the dashboard that a request is for.
//
// The page at /chronos names its files as chronos/assets/..., because a redirect to /chronos/ would never end behind a
// router that removes trailing slashes. If the router removes them silently, the browser may be at /chronos/ after all,
// so the files are below /chronos/chronos too.
func (h *Handler) findAsset(r *http.Request) (asset, bool) {
	if file, ok := h.assets[r.URL.Path]; ok {
		return file, true
	}
	folder := mountFolder(r)
	if r.URL.Path == "" {
		return h.pageAbove(folder), true
	}
	name, repeated := strings.CutPrefix(r.URL.Path, "/"+folder+"/assets/")
	file, ok := h.assets["/assets/"+name]
	return file, repeated && ok
}

// pageAbove returns the page that loads its files from a folder beside its own address.
func (h *Handler) pageAbove(folder string) asset {
	page := h.assets["/"]
	files := "./" + path.Join(url.PathEscape(folder), "assets") + "/" // without the dot, a colon would end a scheme
	body := bytes.ReplaceAll(page.body, []byte(`="assets/`), []byte(`="`+html.EscapeString(files)))
	return newAsset(body, page.media)
}

// mountFolder returns the last segment of the prefix that http.StripPrefix has removed. A proxy may have changed the
// segments before it.
func mountFolder(r *http.Request) string {
	whole, err := url.ParseRequestURI(r.RequestURI)
	if err != nil {
		return ""
	}
	_, folder := path.Split(strings.TrimSuffix(whole.Path, r.URL.Path))
	return folder
}

// serveDashboard answers with a file of the dashboard. It returns false if there is none at this
// path.
func (h *Handler) serveDashboard(w http.ResponseWriter, r *http.Request) bool {
	if h.assets == nil || (r.Method != http.MethodGet && r.Method != http.MethodHead) {
		return false
	}
	file, ok := h.findAsset(r)
	if !ok {
		return false
	}
	if _, refused := h.authorize(r, Access{Action: ActionRead}); refused != nil {
		h.sendProblem(w, r, *refused)
		return true
	}
	w.Header().Set("Content-Type", file.media)
	w.Header().Set("Cache-Control", "no-cache")
	w.Header().Set("ETag", file.tag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(file.body))
	return true
}
