package notify

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"warren/fleet/receivers"
)

// doubt is a word in a route that matches nothing as it is written.
type doubt struct {
	key, word string
	// meanings are the sites or customers that the word may stand for.
	meanings []string
	// reason says what is wrong with a word that has no meanings.
	reason string
}

func (d doubt) String() string {
	var quoted []string
	for _, meaning := range d.meanings {
		quoted = append(quoted, strconv.Quote(meaning))
	}

	switch len(quoted) {
	case 0:
		return d.reason
	case 1:
		return fmt.Sprintf("the %s %q has to be stored as %s; apply the file again", d.key, d.word, quoted[0])
	}
	return fmt.Sprintf("the %s %q is ambiguous; write %s", d.key, d.word, strings.Join(quoted, " or "))
}

// findDoubts lists the doubtful words of a route to a receiver.
func (v vocabulary) findDoubts(r route, to *receiver) []doubt {
	var doubts []doubt
	check := func(key string, words []string, meaningsOf func(word string) []string, format string) {
		for _, word := range words {
			if meanings := meaningsOf(word); !slices.Equal(meanings, []string{word}) {
				doubts = append(doubts, doubt{key, word, meanings, fmt.Sprintf(format, word)})
			}
		}
	}
	among := func(known []string) func(string) []string {
		return func(word string) []string {
			if allows(known, word) {
				return []string{word}
			}
			return nil
		}
	}

	if to.getsTickets {
		check("site", r.sites, func(string) []string { return nil }, "tickets are selected by customer only; remove the site %q")
	} else {
		severities := append([]string{"critical", "warning", "info"}, v.severities...)
		check("severity", r.severities, among(severities), "no default rule has the severity %q; they use critical, warning and info")
		check("alert", r.alerts, among(v.alerts), "no rule is named %q; warren alerts rules show prints them")
	}
	if v.places == nil {
		return doubts
	}

	customers := r.customers
	if v.customer != "" {
		customers = []string{v.customer}
	}
	format := "no machine has the site %q"
	if len(customers) > 0 {
		format += " at the route's customer"
	}
	if !to.getsTickets {
		check("site", r.sites, func(word string) []string { return v.places.Sites(word, customers) }, format)
	}
	check("customer", r.customers, v.places.Customers, "no machine has the customer %q")
	return doubts
}

// fatalDoubts returns those doubts that leave one of the route's conditions without a word that matches.
func (r route) fatalDoubts(doubts []doubt) []doubt {
	sound := map[string]int{"severity": len(r.severities), "alert": len(r.alerts), "site": len(r.sites), "customer": len(r.customers)}
	for _, d := range doubts {
		sound[d.key]--
	}
	return slices.DeleteFunc(slices.Clone(doubts), func(d doubt) bool { return sound[d.key] > 0 })
}

// reportDoubts refuses an ambiguous word, and warns of the others: the rule or the machine may come
// later. A word with one meaning is replaced by it when the file is signed.
func (p *parser) reportDoubts(fields map[string]*yaml.Node, r route, to *receiver) {
	var remaining []doubt
	for _, d := range p.known.findDoubts(r, to) {
		line := fields[d.key].Line
		switch {
		case len(d.meanings) == 1:
			p.warn("line %d: the %s %q is stored as %q", line, d.key, d.word, d.meanings[0])
			continue
		case len(d.meanings) > 1 && !p.known.isInForce(d):
			p.fail(line, "%s", d)
		default:
			p.warn("line %d: %s", line, d)
		}
		remaining = append(remaining, d)
	}

	if fatal := r.fatalDoubts(remaining); len(fatal) > 0 {
		p.warn("line %d: as it is, this route to %q can never match", fields[fatal[0].key].Line, to.name)
	}
}

// isInForce reports whether the file in force has the word too. It must not block other edits then.
func (v vocabulary) isInForce(d doubt) bool {
	file, err := receivers.Parse(v.inForce.GetBody())
	return err == nil && slices.Contains(file.RouteValues(d.key), d.word)
}

// deadRoutes says why routes to a receiver of the file in force can never match.
func (v vocabulary) deadRoutes(to *receiver) []string {
	var reasons []string
	for _, r := range to.routes {
		for _, d := range r.fatalDoubts(v.findDoubts(r, to)) {
			reasons = append(reasons, d.String())
		}
	}
	return slices.Compact(reasons)
}
