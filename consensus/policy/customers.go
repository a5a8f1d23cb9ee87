package policy

import (
	"slices"
	"strings"

	"github.com/tailscale/hujson"

	"warren/mesh/identity"
)

// Customer is a firm that a service provider looks after, as the policy declares it under the key
// "customers".
type Customer struct {
	Code string // the canonical short name, such as "acme"
	// Technicians has the names and groups of the customer's staff.
	Technicians []Selector
	Place       // in the policy's text
}

// Within makes a grant or a test apply inside each customer separately: in all customers, or in the
// listed ones. The zero value restricts nothing.
type Within struct {
	Each  bool
	Codes []string
}

func (w Within) isSet() bool { return w.Each || w.Codes != nil }

func (w Within) has(code string) bool {
	return code != "" && (w.Each || slices.Contains(w.Codes, code))
}

// String returns "each customer", or the list of customers.
func (w Within) String() string {
	if w.Each {
		return "each customer"
	}
	return joinWithCommas(w.Codes, func(code string) string { return "customer:" + code })
}

func validCode(code string) bool {
	return identity.ValidName(code) && identity.CustomerCode(code) == code
}

// readCustomers parses "customers". The key's presence alone separates customers from each other.
func (r *reader) readCustomers(v *hujson.Value) {
	r.out.hasBoundaries = true
	r.out.byCode = map[string]int{}
	r.readMembers(v, `"customers"`, func(at Place, code string, value *hujson.Value) {
		if !validCode(code) {
			r.fail(at, "%s is not a customer's code: %s", quote(code), nameRule)
			return
		}

		c := Customer{Code: code, Place: at}
		r.readObject(value, "a customer", field{"technicians", func(v *hujson.Value) {
			r.readList(v, `"technicians"`, mayBeEmpty, r.selectorReader(&c.Technicians, sourceSide()))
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

// withinReader returns a function that parses "within": the string "each", or a list of codes.
func (r *reader) withinReader(into *Within) func(*hujson.Value) {
	return func(v *hujson.Value) {
		if word, ok := v.Value.(hujson.Literal); ok {
			into.Each = word.Kind() == '"' && word.String() == "each"
			if !into.Each {
				r.fail(r.placeOf(v), `"within" is "each", or a list of customers such as ["acme"]`)
			}
			return
		}

		r.readList(v, `"within"`, mustNotBeEmpty, func(v *hujson.Value) {
			word, ok := r.readWord(v, "a customer")
			switch code := strings.TrimPrefix(word, "customer:"); {
			case !ok: // readWord has reported the mistake
			case !validCode(code):
				r.fail(r.placeOf(v), "%s is not a customer's code: %s", quote(word), nameRule)
			case !slices.Contains(into.Codes, code):
				into.Codes = append(into.Codes, code)
			}
		})
	}
}

// HasBoundaries reports whether the policy separates customers, which it does if it has the key
// "customers". Packets then pass between customers only by a grant that says so, and each viewer
// sees only the customers that concern them. A nil p separates none.
func (p *Policy) HasBoundaries() bool { return p != nil && p.hasBoundaries }

// Declares reports whether "customers" has a code.
func (p *Policy) Declares(code string) bool {
	if p == nil {
		return false
	}
	_, ok := p.byCode[code]
	return ok
}

// Codes returns the codes of the declared customers, in the order of the text. A nil p has none.
func (p *Policy) Codes() (out []string) {
	if p == nil {
		return nil
	}
	for _, c := range p.Customers {
		out = append(out, c.Code)
	}
	return out
}

// listedStaff returns the selectors in a customer's "technicians".
func (p *Policy) listedStaff(code string) []Selector {
	if i, ok := p.byCode[code]; ok {
		return p.Customers[i].Technicians
	}
	return nil
}
