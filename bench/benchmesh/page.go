package benchmesh

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"
)

// Page is a Markdown page of docs/measured while it is being written. The zero value is empty.
type Page struct{ strings.Builder }

// NewPage begins a page with its title, and a sentence on when and where the make target has measured.
// coresSharedBy ends that sentence, as in "the load generator shares".
func NewPage(title, makeTarget, coresSharedBy string) *Page {
	p := &Page{}
	p.Line("# %s\n\n`make %s` wrote this page on %s, on %d cores (%s) that %s.",
		title, makeTarget, time.Now().Format(time.DateOnly), runtime.NumCPU(), ProcessorModel(), coresSharedBy)
	return p
}

// Line adds formatted text and a line break.
func (p *Page) Line(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

// Row adds a row of a table.
func (p *Page) Row(cells ...string) { p.Line("| %s |", strings.Join(cells, " | ")) }

// TargetSection begins a section with a table for AtMost and Under. method is a paragraph above the
// table, and may be empty.
func (p *Page) TargetSection(title, method string) {
	p.Line("\n## %s\n", title)
	if method != "" {
		p.Line("%s\n", method)
	}
	p.Line("| | measured | target | |\n|---|--:|--:|---|")
}

// AtMost adds a row for a target that is met if the figure does not exceed limit. format is for one
// number with its unit, such as "%.1f MB".
func (p *Page) AtMost(what, format string, figure, limit float64) {
	p.Row(what, fmt.Sprintf(format, figure), "at most "+fmt.Sprintf(format, limit), verdict(figure <= limit))
}

// Under is AtMost for a target that a figure equal to limit misses.
func (p *Page) Under(what, format string, figure, limit float64) {
	p.Row(what, fmt.Sprintf(format, figure), "under "+fmt.Sprintf(format, limit), verdict(figure < limit))
}

func verdict(met bool) string {
	if met {
		return "met"
	}
	return "**missed**"
}

// WritePage replaces the file of a page.
func WritePage(path, text string) error {
	return os.WriteFile(path, []byte(text), 0o644)
}
