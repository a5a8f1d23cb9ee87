package console

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"regexp"
	"strconv"
	"strings"
)

// page is one static file of the web console. It is read only on request, because every binary
// contains the files but few machines serve them.
type page struct {
	fsys        fs.FS
	name        string
	contentType string
	size        int64
}

// noPagesText is the index page of a binary that was built without the pages.
const noPagesText = "This warren was built without the pages of its console.\n" +
	"Build it with make, or use the command line: warren --help\n"

// contentTypeOf returns a file's Content-Type. The console's own file types are fixed here, because
// the OS's MIME table may have other types for them.
func contentTypeOf(name string) string {
	switch ext := path.Ext(name); ext {
	case ".html":
		return "text/html; charset=utf-8"
	case ".js", ".mjs":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	case ".woff2":
		return "font/woff2"
	case ".json", ".map":
		return "application/json"
	default:
		if contentType := mime.TypeByExtension(ext); contentType != "" {
			return contentType
		}
		return "application/octet-stream"
	}
}

// listPages returns all files in fsys except hidden ones, by URL path.
func listPages(fsys fs.FS) (map[string]page, error) {
	out := map[string]page{}
	err := fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasPrefix(path.Base(name), ".") {
			return err
		}

		info, err := d.Info()
		if err != nil {
			return err
		}
		out["/"+name] = page{fsys, name, contentTypeOf(name), info.Size()}
		return nil
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the console's pages: %w", err)
	}
	return out, nil
}

// importMap matches the only inline script of index.html. That script has no code, only the
// hashes of the scripts that are loaded later.
var importMap = regexp.MustCompile(`<script type="importmap">([^<]*)</script>`)

// importMapHashSource returns the Content-Security-Policy source that allows index.html's import
// map, with a leading space. It returns "" if there is no import map.
func importMapHashSource(pages fs.FS) (string, error) {
	index, err := fs.ReadFile(pages, "index.html")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read the console's first page: %w", err)
	}

	m := importMap.FindSubmatch(index)
	if m == nil {
		return "", nil
	}

	hash := sha256.Sum256(m[1])
	return " 'sha256-" + base64.StdEncoding.EncodeToString(hash[:]) + "'", nil
}

func (s *Server) serveIndex(w http.ResponseWriter, r *http.Request) {
	if p, ok := s.pages["/index.html"]; ok {
		p.serve(w, r)
		return
	}
	writeContent(w, r, strings.NewReader(noPagesText), "text/plain; charset=utf-8", int64(len(noPagesText)))
}

func (p page) serve(w http.ResponseWriter, r *http.Request) {
	f, err := p.fsys.Open(p.name)
	if err != nil {
		http.Error(w, "this page cannot be read", http.StatusInternalServerError)
		return
	}
	defer f.Close()

	// The name of an asset has the hash of its content.
	if strings.HasPrefix(p.name, "assets/") {
		w.Header().Set("Cache-Control", "max-age=2592000, immutable")
	}
	writeContent(w, r, f, p.contentType, p.size)
}

func writeContent(w http.ResponseWriter, r *http.Request, content io.Reader, contentType string, size int64) {
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Content-Length", strconv.FormatInt(size, 10))
	if r.Method == http.MethodHead {
		return
	}
	_, _ = io.Copy(w, content) // the client may have disconnected
}
