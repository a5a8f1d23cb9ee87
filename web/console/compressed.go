package console

import (
	"bytes"
	"compress/gzip"
	"io/fs"
	"net/http"
	"strings"
	"sync"
)

// cachingHandler returns a handler that reads and compresses the file at its first request. All
// later requests share those bytes, so a slow, unauthenticated client holds no buffer of its own.
func (p page) cachingHandler() http.HandlerFunc {
	plain := sync.OnceValues(func() ([]byte, error) { return fs.ReadFile(p.fsys, p.name) })
	compressed := sync.OnceValue(func() []byte {
		content, _ := plain()
		var out bytes.Buffer
		w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid, and a Buffer does not fail
		_, _ = w.Write(content)
		_ = w.Close()
		return out.Bytes()
	})

	return func(w http.ResponseWriter, r *http.Request) {
		content, err := plain()
		if err != nil {
			http.Error(w, "this page cannot be read", http.StatusInternalServerError)
			return
		}

		if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			w.Header().Set("Content-Encoding", "gzip")
			content = compressed()
		}
		writeContent(w, r, bytes.NewReader(content), p.contentType, int64(len(content)))
	}
}
