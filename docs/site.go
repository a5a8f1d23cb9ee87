package docs

import (
	"bytes"
	"embed"
	"fmt"
	"html"
	"io/fs"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
)

// Root is where the site wants to be.
const Root = "/docs/"

//go:embed *.md site pictures
var files embed.FS

// part is a group of pages, such as Guides.
type part struct {
	title string
	pages []string // without .md
}

// parts reads the manual's one list of pages, index.md: each of its sections is
// a part, and each item that begins with a link is a page. The other files of
// this folder are for developers.
func parts() []part {
	index, err := files.ReadFile("index.md")
	if err != nil {
		panic(err)
	}
	item := regexp.MustCompile(`(?m)^- \[[^]]+\]\(([a-z-]+)\.md\)`)
	var out []part
	for _, section := range strings.Split(string(index), "\n## ")[1:] {
		title, items, _ := strings.Cut(section, "\n")
		p := part{title: title}
		for _, m := range item.FindAllStringSubmatch(items, -1) {
			p.pages = append(p.pages, m[1])
		}
		out = append(out, p)
	}
	return out
}

// pages are the index, which is Root itself, and the pages that it lists.
func pages() []string {
	out := []string{"index"}
	for _, p := range parts() {
		out = append(out, p.pages...)
	}
	return out
}

const policy = "default-src 'none'; style-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

type link struct{ Path, Title string }

// page is what the frame is filled with.
type page struct {
	Path, Title string
	Body        string
	Sections    []link // of this one
}

type site struct {
	once sync.Once
	body map[string][]byte // by path
}

// Handler shows the manual below Root, of the paths as they are in the
// request, and 404 for all others.
func Handler() http.Handler { return &site{} }

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "the manual is there to be read", http.StatusMethodNotAllowed)
		return
	}
	s.once.Do(func() { s.body = render() })
	body, ok := s.body[r.URL.EscapedPath()]
	if !ok {
		http.Error(w, "the manual has no such page; it begins at "+Root, http.StatusNotFound)
		return
	}
	kind := "text/html; charset=utf-8"
	if strings.HasSuffix(r.URL.Path, ".css") {
		kind = "text/css; charset=utf-8"
	}
	if strings.HasSuffix(r.URL.Path, ".svg") {
		kind = "image/svg+xml"
	}
	h.Set("Content-Type", kind)
	h.Set("Cache-Control", "no-cache") // another version may run tomorrow
	h.Set("Content-Length", strconv.Itoa(len(body)))
	if r.Method == http.MethodGet {
		_, _ = w.Write(body)
	}
}

// render makes every page. What it reads is built in, so what fails here fails
// in the tests.
func render() map[string][]byte {
	frame, err := files.ReadFile("site/frame.html")
	if err != nil {
		panic(err)
	}
	md := goldmark.New(
		goldmark.WithExtensions(extension.Table),
		goldmark.WithParserOptions(parser.WithAutoHeadingID()),
	)
	// Tables that are wider than the screen scroll by keyboard too, and a
	// corner without words is no heading. Text has no bare angle brackets.
	reachable := strings.NewReplacer(
		"<table>", `<div class="wide" tabindex="0" role="group" aria-label="Table"><table>`, "</table>", "</table></div>",
		"<th></th>", "<td></td>",
	)
	// Screenshots and generated tables are not built in, so a parenthesis that only
	// links to them would be left as words that lead nowhere.
	aside := regexp.MustCompile(` \((\[[^]]+\]\((screens|measured)/[^)]+\)(, )?)+\)`)
	screenshot := regexp.MustCompile(`(?m)^!\[[^]]*\]\(screens/[^)]+\)$`)
	var all []page
	names := pages()
	links := map[string]link{}
	for _, name := range names {
		source, err := files.ReadFile(name + ".md")
		if err != nil {
			panic(err)
		}
		source = aside.ReplaceAll(source, nil)
		source = screenshot.ReplaceAll(source, nil)
		tree := md.Parser().Parse(text.NewReader(source))
		p := page{Path: pathOf(name), Title: name}
		p.shape(tree, source, names)
		var b bytes.Buffer
		if err := md.Renderer().Render(&b, source, tree); err != nil {
			panic(err)
		}
		p.Body = reachable.Replace(b.String()) // our own text; HTML in it is left out
		all = append(all, p)
		links[name] = link{p.Path, p.Title}
	}
	style, err := files.ReadFile("site/style.css")
	if err != nil {
		panic(err)
	}
	out := map[string][]byte{Root + "style.css": style}
	pictures, _ := fs.Glob(files, "pictures/*.svg")
	for _, name := range pictures {
		if out[Root+name], err = files.ReadFile(name); err != nil {
			panic(err)
		}
	}
	groups := parts()
	for _, p := range all {
		out[p.Path] = []byte(p.in(string(frame), navigation(groups, links, p.Path)))
	}
	return out
}

// in is a page in its frame. There is no template: with package reflect's way
// to methods by name the linker keeps them all.
func (p page) in(frame, navigation string) string {
	sections := ""
	if len(p.Sections) > 0 {
		sections = "<details class=\"sections\">\n<summary>On this page</summary>\n" + list(p.Sections, "") + "</details>\n"
	}
	return strings.NewReplacer(
		"{{.Title}}", html.EscapeString(p.Title), "{{.Pages}}", navigation, "{{.Sections}}", sections, "{{.Body}}", p.Body,
	).Replace(frame)
}

// navigation lists the index, then the pages of each part under its title. Only the part of the
// current page is unfolded, so that all titles fit in the window.
func navigation(groups []part, links map[string]link, here string) string {
	var b strings.Builder
	b.WriteString(list([]link{links["index"]}, here))
	for _, g := range groups {
		var own []link
		open := ""
		for _, name := range g.pages {
			own = append(own, links[name])
			if links[name].Path == here {
				open = " open"
			}
		}
		fmt.Fprintf(&b, "<details%s><summary class=\"part\">%s</summary>\n%s</details>\n", open, html.EscapeString(g.title), list(own, here))
	}
	return b.String()
}

func list(links []link, here string) string {
	var b strings.Builder
	b.WriteString("<ul>\n")
	for _, l := range links {
		current := ""
		if l.Path == here {
			current = ` aria-current="page"`
		}
		fmt.Fprintf(&b, "<li><a href=\"%s\"%s>%s</a></li>\n", html.EscapeString(l.Path), current, html.EscapeString(l.Title))
	}
	b.WriteString("</ul>\n")
	return b.String()
}

func pathOf(name string) string {
	if name == "index" {
		return Root
	}
	return Root + name
}

// shape reads title and sections off a page, and turns its links into those of
// the site.
func (p *page) shape(tree ast.Node, source []byte, names []string) {
	var words []*ast.Link
	// The walker never fails.
	_ = ast.Walk(tree, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Heading:
			title := plain(n, source)
			if n.Level == 1 {
				p.Title = title
			}
			if id, ok := n.AttributeString("id"); ok && n.Level == 2 {
				if id, ok := id.([]byte); ok {
					p.Sections = append(p.Sections, link{"#" + string(id), title})
				}
			}
		case *ast.Link:
			if to, ok := target(string(n.Destination), names); ok {
				n.Destination = []byte(to)
			} else {
				words = append(words, n)
			}
		}
		return ast.WalkContinue, nil
	})
	for _, l := range words {
		for c := l.FirstChild(); c != nil; c = l.FirstChild() {
			l.Parent().InsertBefore(l.Parent(), l, c)
		}
		l.Parent().RemoveChild(l.Parent(), l)
	}
}

// target is where a link leads on the site; not ok is to a file that is not
// part of it.
func target(to string, names []string) (string, bool) {
	if strings.HasPrefix(to, "https://") || strings.HasPrefix(to, "#") {
		return to, true
	}
	file, fragment, found := strings.Cut(to, "#")
	name, ok := strings.CutSuffix(file, ".md")
	if !ok || !slices.Contains(names, name) {
		return "", false
	}
	if found {
		return pathOf(name) + "#" + fragment, true
	}
	return pathOf(name), true
}

// plain is the text of a node without marks.
func plain(n ast.Node, source []byte) string {
	var b strings.Builder
	_ = ast.Walk(n, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if t, ok := n.(*ast.Text); ok && entering {
			b.Write(t.Value(source))
		}
		return ast.WalkContinue, nil
	})
	return b.String()
}
