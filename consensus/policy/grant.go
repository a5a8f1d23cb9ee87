package policy

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/tailscale/hujson"
)

// Gives reports whether some grant lets a technician do more than see that
// machines are there.
func (p *Policy) Gives(technician string, admin bool) bool {
	return slices.ContainsFunc(p.Grants, func(g Grant) bool {
		return slices.ContainsFunc(g.Verbs, func(v Verb) bool { return v != Ping }) && p.names(g.Src, technician, admin)
	})
}

// names tells whether the src of a grant has a technician.
func (p *Policy) names(src []Selector, technician string, admin bool) bool {
	return slices.ContainsFunc(src, func(s Selector) bool {
		switch s.Kind {
		case Everyone:
			return true
		case Name:
			return s.Name == technician
		case InRole:
			return admin
		case InGroup:
			return p.isMember(s.Name, technician)
		case WithTag:
		}
		return false
	})
}

func (p *Policy) isMember(group, technician string) bool {
	return slices.ContainsFunc(p.Groups, func(g Group) bool {
		return g.Name == group && slices.ContainsFunc(g.Members, func(m Member) bool { return m.Name == technician })
	})
}

// NewGrant writes a grant as policies have it, on one line; without users where
// none are given.
func NewGrant(src, dst, verbs, users []string) string {
	list := func(words []string) string {
		quoted := make([]string, len(words))
		for i, w := range words {
			quoted[i] = string(hujson.String(w))
		}
		return "[" + strings.Join(quoted, ", ") + "]"
	}
	text := `{"src": ` + list(src) + `, "dst": ` + list(dst) + `, "verbs": ` + list(verbs)
	if len(users) > 0 {
		text += `, "users": ` + list(users)
	}
	return text + "}"
}

// AddGrant gives a policy's text with one more grant at the end of its grants.
// All else stays as it was written, comments included.
func AddGrant(text []byte, grant string) ([]byte, error) {
	root, err := hujson.Parse(text)
	if err != nil {
		return nil, err
	}
	more, err := hujson.Parse([]byte(grant))
	if err != nil {
		return nil, err
	}
	v := root.Find("/grants")
	if v == nil {
		err := root.Patch([]byte(`[{"op": "add", "path": "/grants", "value": [` + grant + `]}]`))
		return root.Pack(), err
	}
	list, ok := v.Value.(*hujson.Array)
	if !ok {
		return nil, errors.New(`"grants" is no list`)
	}
	indent := "\n\t\t"
	if len(list.Elements) > 0 {
		if _, last := cutLine(list.Elements[0].BeforeExtra); last != "" {
			indent = last
		}
	}
	before, end := cutLine(list.AfterExtra) // what stands behind the last grant
	more.BeforeExtra = append(slices.Clone(before), indent...)
	more.AfterExtra = hujson.Extra{} // a comma follows, as the next grant wants one
	list.Elements = append(list.Elements, more)
	list.AfterExtra = hujson.Extra(cmp.Or(end, "\n"))
	return root.Pack(), nil
}

// cutLine parts comments and white space before the line break that begins the
// last line, where that is blank; else last is empty.
func cutLine(extra hujson.Extra) (before hujson.Extra, last string) {
	before = bytes.TrimRight(extra, " \t\r\n")
	if at := bytes.LastIndexByte(extra[len(before):], '\n'); at >= 0 {
		before, last = extra[:len(before)+at], string(extra[len(before)+at:])
	}
	return before, last
}
