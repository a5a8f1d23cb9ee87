package policy

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tailscale/hujson"
)

// The functions here change the text of a policy. All that they do not name stays as it was
// written, and so does every comment outside of what they remove.

// edit parses text as HuJSON, lets change work on its outer object, and writes it again.
func edit(text []byte, change func(root *hujson.Object) error) ([]byte, error) {
	v, err := hujson.Parse(bytes.Clone(text))
	if err != nil {
		return nil, err
	}
	root, ok := v.Value.(*hujson.Object)
	if !ok {
		return nil, errors.New("the policy is no object")
	}
	if err := change(root); err != nil {
		return nil, err
	}
	return v.Pack(), nil
}

// valueOf is the value of a key, or nil. o may be nil.
func valueOf(o *hujson.Object, key string) hujson.ValueTrimmed {
	for _, m := range membersOf(o) {
		if wordOf(m.Name.Value) == key {
			return m.Value.Value
		}
	}
	return nil
}

func membersOf(o *hujson.Object) []hujson.ObjectMember {
	if o == nil {
		return nil
	}
	return o.Members
}

// asObject, asList and wordOf give nothing where v is something else.
func asObject(v hujson.ValueTrimmed) *hujson.Object {
	o, _ := v.(*hujson.Object)
	return o
}

func asList(v hujson.ValueTrimmed) *hujson.Array {
	a, _ := v.(*hujson.Array)
	return a
}

func wordOf(v hujson.ValueTrimmed) string {
	if word, ok := v.(hujson.Literal); ok && word.Kind() == '"' {
		return word.String()
	}
	return ""
}

// edges gives the comments and white space before an item, and between it and its comma. The
// last item has a comma only where after is not nil.
type edges[T any] func(item *T) (before, after *hujson.Extra)

func elementEdges(v *hujson.Value) (before, after *hujson.Extra) {
	return &v.BeforeExtra, &v.AfterExtra
}

func memberEdges(m *hujson.ObjectMember) (before, after *hujson.Extra) {
	return &m.Name.BeforeExtra, &m.Value.AfterExtra
}

// push appends an item on a line of its own. end is what stands before the closing bracket, and
// depth how many brackets are open.
func push[T any](list []T, end *hujson.Extra, of edges[T], item T, depth int) []T {
	indent := "\n" + strings.Repeat("\t", depth)
	if len(list) > 0 {
		first, _ := of(&list[0])
		if _, last := cutLine(*first); last != "" {
			indent = last
		}
	}
	behind, closing := cutLine(*end) // what stands behind the last item
	before, after := of(&item)
	*before = append(slices.Clone(behind), indent...)
	*after = hujson.Extra{}
	*end = hujson.Extra(cmp.Or(closing, "\n"+strings.Repeat("\t", depth-1)))
	return append(list, item)
}

// drop removes the items that are gone, and hands the comments before each on to the next.
func drop[T any](list []T, end *hujson.Extra, of edges[T], gone func(T) bool) []T {
	for i := len(list) - 1; i >= 0; i-- {
		if !gone(list[i]) {
			continue
		}
		before, after := of(&list[i])
		next := end
		if i+1 < len(list) {
			next, _ = of(&list[i+1])
		} else if i > 0 && *after != nil { // the list ended with a comma
			if _, previous := of(&list[i-1]); *previous == nil {
				*previous = hujson.Extra{}
			}
		}
		comments, _ := cutLine(*before)
		switch rest := bytes.TrimLeft(*next, " \t\r"); {
		case bytes.HasPrefix(rest, []byte("\n")):
			*next = slices.Concat(comments, *next)
		case next != end || len(comments)+len(rest) > 0:
			*next = slices.Concat(*before, rest)
		}
		list = slices.Delete(list, i, i+1)
	}
	return list
}

// dropElements tells whether it has left a list empty. a may be nil.
func dropElements(a *hujson.Array, gone func(hujson.ValueTrimmed) bool) (emptied bool) {
	if a == nil || len(a.Elements) == 0 {
		return false
	}
	a.Elements = drop(a.Elements, &a.AfterExtra, elementEdges, func(v hujson.Value) bool { return gone(v.Value) })
	return len(a.Elements) == 0
}

func dropMembers(o *hujson.Object, gone func(key string, value hujson.ValueTrimmed) bool) {
	if o != nil {
		o.Members = drop(o.Members, &o.AfterExtra, memberEdges, func(m hujson.ObjectMember) bool { return gone(wordOf(m.Name.Value), m.Value.Value) })
	}
}

func newMember(key string, value hujson.ValueTrimmed) hujson.ObjectMember {
	return hujson.ObjectMember{Name: hujson.Value{Value: hujson.String(key)}, Value: hujson.Value{BeforeExtra: hujson.Extra(" "), Value: value}}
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

// AddGrant gives a policy's text with one more grant at the end of its grants.
func AddGrant(text []byte, grant string) ([]byte, error) {
	return edit(text, func(root *hujson.Object) error { return addGrant(root, grant) })
}

func addGrant(root *hujson.Object, grant string) error {
	more, err := hujson.Parse([]byte(grant))
	if err != nil {
		return err
	}
	if valueOf(root, "grants") == nil {
		root.Members = push(root.Members, &root.AfterExtra, memberEdges, newMember("grants", &hujson.Array{}), 1)
	}
	list := asList(valueOf(root, "grants"))
	if list == nil {
		return errors.New(`"grants" is no list`)
	}
	list.Elements = push(list.Elements, &list.AfterExtra, elementEdges, more, 2)
	return nil
}

// RemoveEnded gives a policy's text without the grants that had ended by now and that the policy inForce
// has too. It also returns them, as GrantTexts writes them.
func RemoveEnded(text, inForce []byte, now time.Time) (shorter []byte, removed []string, err error) {
	held := GrantTexts(inForce)
	shorter, err = edit(text, func(root *hujson.Object) error {
		dropElements(asList(valueOf(root, "grants")), func(grant hujson.ValueTrimmed) bool {
			until, timed := ParseTime(wordOf(valueOf(asObject(grant), "until")))
			if !timed || until.After(now) {
				return false
			}
			written := hujson.Value{Value: grant}.Clone()
			written.Minimize()
			line := spaced(written.String())
			if !slices.Contains(held, line) {
				return false
			}
			removed = append(removed, line)
			return true
		})
		return nil
	})
	slices.Reverse(removed)
	return shorter, removed, err
}

// AddCustomers gives a policy's text with more codes in "customers", which it puts first where
// it is missing.
func AddCustomers(text []byte, codes ...string) ([]byte, error) {
	return edit(text, func(root *hujson.Object) error {
		if valueOf(root, "customers") == nil {
			m := newMember("customers", &hujson.Object{})
			m.Name.BeforeExtra = hujson.Extra("\n\t// Packets pass between two customers only by a grant that says so.\n\t")
			if len(root.Members) > 0 {
				next := &root.Members[0].Name.BeforeExtra
				*next = append([]byte("\n"), *next...)
			}
			root.Members = slices.Insert(root.Members, 0, m)
		}
		list := asObject(valueOf(root, "customers"))
		if list == nil {
			return errors.New(`"customers" is no object`)
		}
		for _, code := range codes {
			if valueOf(list, code) == nil {
				list.Members = push(list.Members, &list.AfterExtra, memberEdges, newMember(code, &hujson.Object{}), 2)
			}
		}
		return nil
	})
}

// KeepCustomers gives text, which has no "customers", with those of the policy inForce. They
// come last, so that no line gets another number, and list only groups that text defines.
func KeepCustomers(text, inForce []byte) ([]byte, error) {
	old, err := hujson.Parse(bytes.Clone(inForce))
	if err != nil {
		return nil, err
	}
	list := asObject(valueOf(asObject(old.Value), "customers"))
	if list == nil {
		return text, nil
	}
	return edit(text, func(root *hujson.Object) error {
		groups := asObject(valueOf(root, "groups"))
		for _, c := range list.Members {
			dropElements(asList(valueOf(asObject(c.Value.Value), "technicians")), func(v hujson.ValueTrimmed) bool {
				return strings.HasPrefix(wordOf(v), "group:") && valueOf(groups, wordOf(v)) == nil
			})
		}
		root.Members = push(root.Members, &root.AfterExtra, memberEdges, newMember("customers", list), 1)
		return nil
	})
}

// RemoveCustomer gives a policy's text without a customer: its declaration, its selectors, and
// the grants and tests that this leaves empty. also are more selectors to remove, such as the
// names of its machines and "site:LABEL". The key "customers" stays, and with it the boundaries.
func RemoveCustomer(text []byte, code string, also ...string) ([]byte, error) {
	gone := []Selector{{Kind: OfCustomer, Name: code}}
	for _, word := range also {
		if s, ok := readSelector(word, destination()); ok {
			gone = append(gone, s)
		}
	}
	theirs := func(v hujson.ValueTrimmed) bool {
		s, ok := readSelector(wordOf(v), destination())
		return ok && slices.ContainsFunc(gone, s.is) || strings.HasPrefix(wordOf(v), "site:"+code+"/")
	}
	return edit(text, func(root *hujson.Object) error {
		dropMembers(asObject(valueOf(root, "customers")), func(key string, _ hujson.ValueTrimmed) bool { return key == code })
		for _, key := range []string{"grants", "tests"} {
			dropElements(asList(valueOf(root, key)), func(v hujson.ValueTrimmed) bool {
				return dropElements(asList(valueOf(asObject(v), "within")), func(v hujson.ValueTrimmed) bool {
					return strings.TrimPrefix(wordOf(v), "customer:") == code
				})
			})
		}
		dropSelectors(root, theirs, theirs)
		return nil
	})
}

// RemoveTechnician gives a policy's text without a technician, and without the groups, grants
// and tests that this leaves empty.
func RemoveTechnician(text []byte, name string) ([]byte, error) {
	return edit(text, func(root *hujson.Object) error {
		gone := []string{name}
		named := func(v hujson.ValueTrimmed) bool { return slices.Contains(gone, wordOf(v)) }
		dropMembers(asObject(valueOf(root, "groups")), func(group string, members hujson.ValueTrimmed) bool {
			emptied := dropElements(asList(members), named)
			if emptied {
				gone = append(gone, group)
			}
			return emptied
		})
		for _, c := range membersOf(asObject(valueOf(root, "customers"))) {
			dropElements(asList(valueOf(asObject(c.Value.Value), "technicians")), named)
		}
		dropSelectors(root, named, func(hujson.ValueTrimmed) bool { return false })
		return nil
	})
}

// dropSelectors removes sources and destinations, and the grants and tests that are left without.
func dropSelectors(root *hujson.Object, src, dst func(hujson.ValueTrimmed) bool) {
	dropElements(asList(valueOf(root, "grants")), func(v hujson.ValueTrimmed) bool {
		return dropElements(asList(valueOf(asObject(v), "src")), src) || dropElements(asList(valueOf(asObject(v), "dst")), dst)
	})
	dropElements(asList(valueOf(root, "tests")), func(v hujson.ValueTrimmed) bool {
		test := asObject(v)
		dropMembers(test, func(key string, list hujson.ValueTrimmed) bool {
			return (key == "allow" || key == "deny") && dropElements(asList(list), dst)
		})
		return src(valueOf(test, "src")) || valueOf(test, "allow") == nil && valueOf(test, "deny") == nil
	})
}
