package policy

import (
	"slices"
	"strings"

	"github.com/tailscale/hujson"

	"warren/mesh/identity"
)

// Customer is a declared customer.
type Customer struct {
	Code string
	// Technicians are the names and groups of those who are inside it.
	Technicians []Selector
	Place
}

// Within confines a grant or a test to each customer, or to each of some. The zero value
// confines nothing.
type Within struct {
	Each  bool
	Codes []string
}

func (w Within) confines() bool { return w.Each || w.Codes != nil }

func (w Within) has(code string) bool {
	return code != "" && (w.Each || slices.Contains(w.Codes, code))
}

// String is "each customer", or the list of them.
func (w Within) String() string {
	if w.Each {
		return "each customer"
	}
	return join(w.Codes, func(code string) string { return "customer:" + code })
}

func validCode(code string) bool {
	return identity.ValidName(code) && identity.CustomerCode(code) == code
}

func (r *reader) customers(v *hujson.Value) {
	r.out.boundaries = true
	r.out.byCode = map[string]int{}
	r.members(v, `"customers"`, func(at Place, code string, value *hujson.Value) {
		if !validCode(code) {
			r.fail(at, "%s is not a customer's code: %s", quote(code), nameRule)
			return
		}
		c := Customer{Code: code, Place: at}
		r.object(value, "a customer", field{"technicians", func(v *hujson.Value) {
			r.list(v, `"technicians"`, true, r.selector(&c.Technicians, source()))
		}})
		for _, s := range c.Technicians {
			if s.Kind != Name && s.Kind != InGroup {
				r.fail(s.Place, `%s cannot stand in "technicians": write NAME or group:NAME`, s)
			}
		}
		r.out.byCode[code] = len(r.out.Customers)
		r.out.Customers = append(r.out.Customers, c)
	})
}

func (r *reader) within(into *Within) func(*hujson.Value) {
	return func(v *hujson.Value) {
		if word, ok := v.Value.(hujson.Literal); ok {
			if into.Each = word.Kind() == '"' && word.String() == "each"; !into.Each {
				r.fail(r.place(v), `"within" is "each", or a list of customers such as ["acme"]`)
			}
			return
		}
		r.list(v, `"within"`, false, func(v *hujson.Value) {
			word, ok := r.word(v, "a customer")
			switch code := strings.TrimPrefix(word, "customer:"); {
			case !ok:
			case !validCode(code):
				r.fail(r.place(v), "%s is not a customer's code: %s", quote(word), nameRule)
			case !slices.Contains(into.Codes, code):
				into.Codes = append(into.Codes, code)
			}
		})
	}
}

// HasBoundaries tells that the policy has the key "customers", which makes every customer's
// label a boundary of access and of data. A nil p has none.
func (p *Policy) HasBoundaries() bool { return p != nil && p.boundaries }

// Declares tells whether "customers" has a code.
func (p *Policy) Declares(code string) bool {
	if p == nil {
		return false
	}
	_, ok := p.byCode[code]
	return ok
}

// Codes are those of the declared customers, in the order of the text. A nil p has none.
func (p *Policy) Codes() (out []string) {
	if p == nil {
		return nil
	}
	for _, c := range p.Customers {
		out = append(out, c.Code)
	}
	return out
}

// listed are the technicians that a customer lists.
func (p *Policy) listed(code string) []Selector {
	if i, ok := p.byCode[code]; ok {
		return p.Customers[i].Technicians
	}
	return nil
}

// HasNewerWords tells that versions before format 9 cannot read the policy, and would allow
// nothing.
func (p *Policy) HasNewerWords() bool { return p != nil && p.newer }
