package landing

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"html"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/internal/throttle"
	"warren/node/peertls"
)

// Path is the URL path of an invite link, without its fragment.
const Path = "/j"

const (
	// The limits on page requests from one address allow for reloads, and for an office behind one
	// NAT.
	pagesPerMinute = 60
	pageBurst      = 30
)

//go:embed pages
var files embed.FS

// supportedLanguages returns the page's languages. The first is the default.
func supportedLanguages() []string { return []string{"en", "de"} }

// Page serves the static page that a browser shows for an invite link. It handles only Path.
type Page struct {
	pages          map[string][]byte // by language
	securityPolicy string
	limiter        throttle.Limiter[netip.Addr]
}

// New renders the page in each language for the named mesh. id is a prefix of the mesh's ID, by
// which people tell meshes of the same name apart.
func New(mesh, id string) (*Page, error) {
	style, err := files.ReadFile("pages/style.css")
	if err != nil {
		return nil, fmt.Errorf("landing page: %w", err)
	}

	hash := sha256.Sum256(style)
	p := &Page{
		pages:   map[string][]byte{},
		limiter: throttle.Limiter[netip.Addr]{Interval: time.Minute / pagesPerMinute, Burst: pageBurst},
		securityPolicy: "default-src 'none'; style-src 'sha256-" + base64.StdEncoding.EncodeToString(hash[:]) +
			"'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
	}

	for _, language := range supportedLanguages() {
		frame, err := files.ReadFile("pages/frame.html")
		if err != nil {
			return nil, fmt.Errorf("landing page: %w", err)
		}
		text, err := files.ReadFile("pages/" + language + ".html")
		if err != nil {
			return nil, fmt.Errorf("landing page: %w", err)
		}

		// The first line is the title. The template packages are avoided, because they look up
		// methods by name, which makes the linker keep all methods.
		title, body, _ := strings.Cut(string(text), "\n")
		fillFrame := strings.NewReplacer("{{.Language}}", language, "{{.Style}}", string(style), "{{.Title}}", title, "{{.Body}}", body)
		fillMesh := strings.NewReplacer("{{.Mesh}}", html.EscapeString(mesh), "{{.ID}}", html.EscapeString(id))
		p.pages[language] = []byte(fillMesh.Replace(fillFrame.Replace(string(frame))))
	}
	return p, nil
}

func (p *Page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", p.securityPolicy)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("X-Robots-Tag", "noindex")
	h.Set("Cache-Control", "no-store")

	switch {
	case r.RequestURI != Path: // compared as sent, so that no other path is normalised into it
		http.Error(w, "there is nothing here", http.StatusNotFound)
		return
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "this page is there to be read", http.StatusMethodNotAllowed)
		return
	case !p.limiter.Allow(peertls.SourceOf(r.RemoteAddr)):
		h.Set("Retry-After", "10")
		http.Error(w, "too many requests from your address; try again in a moment", http.StatusTooManyRequests)
		return
	}

	language := preferredLanguage(r.Header.Get("Accept-Language"), supportedLanguages())
	page := p.pages[language]
	if strings.Contains(r.UserAgent(), "Windows") {
		page = windowsFirst(page)
	}

	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Language", language)
	h.Set("Vary", "Accept-Language, User-Agent")
	h.Set("Content-Length", strconv.Itoa(len(page)))
	if r.Method == http.MethodGet {
		_, _ = w.Write(page)
	}
}

// windowsFirst returns the page with the instructions for Linux and Windows swapped.
func windowsFirst(page []byte) []byte {
	at := func(system string) int { return bytes.Index(page, []byte("<h3>"+system+"</h3>")) }
	linux := at("Linux")
	windows := at("Windows")
	rest := at("macOS")
	return slices.Concat(page[:linux], page[windows:rest], page[linux:windows], page[rest:])
}
