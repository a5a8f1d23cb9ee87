package policy

import (
	"slices"
	"strings"

	"github.com/tailscale/hujson"

	"warren/mesh/identity"
)

// readPolicy reads a policy's outer object into r.out. Like all of the reader's methods, it
// collects mistakes in r.errs and carries on.
func (r *reader) readPolicy(v *hujson.Value) {
	r.readObject(v, "a policy",
		field{"customers", r.readCustomers},
		field{"groups", r.readGroups},
		field{"tags", r.readTags},
		field{"grants", func(v *hujson.Value) { r.readList(v, `"grants"`, mayBeEmpty, r.readGrant) }},
		field{"tests", func(v *hujson.Value) { r.readList(v, `"tests"`, mayBeEmpty, r.readTest) }},
	)
}

func (r *reader) readGroups(v *hujson.Value) {
	r.readMembers(v, `"groups"`, func(at Place, key string, value *hujson.Value) {
		name, ok := strings.CutPrefix(key, "group:")
		if !ok || !identity.ValidName(name) {
			r.fail(at, "group %s: write group:NAME, %s", quote(key), nameRule)
			return
		}

		g := Group{Name: name, Place: at}
		r.readList(value, quote(key), mustNotBeEmpty, func(v *hujson.Value) {
			member, ok := r.readWord(v, "a member of a group")
			if !ok {
				return
			}
			if !identity.ValidName(member) {
				r.fail(r.placeOf(v), "%s is not a technician's name: %s", quote(member), nameRule)
				return
			}
			g.Members = append(g.Members, Member{member, r.placeOf(v)})
		})
		r.out.Groups = append(r.out.Groups, g)
	})
}

func (r *reader) readTags(v *hujson.Value) {
	r.out.declaresTags = true
	r.readMembers(v, `"tags"`, func(at Place, key string, value *hujson.Value) {
		name, ok := strings.CutPrefix(key, "tag:")
		if !ok || !identity.ValidName(name) {
			r.fail(at, "tag %s: write tag:NAME, %s", quote(key), nameRule)
			return
		}

		t := Tag{Name: name, Place: at}
		r.readObject(value, "a tag", field{"description", func(v *hujson.Value) {
			t.Description, _ = r.readString(v, `"description"`)
		}})
		r.out.Tags = append(r.out.Tags, t)
	})
}

// readGrant reads one grant. It gives "src" rights on "dst": "verbs" (things that technicians do on
// machines, such as shell), "ip" (packets), "register" (access to the inventory) or "monitor".
func (r *reader) readGrant(v *hujson.Value) {
	if len(r.out.Grants) == MaxGrants {
		r.fail(r.placeOf(v), "more than %d grants", MaxGrants)
	}
	if len(r.out.Grants) >= MaxGrants {
		return
	}

	errorsBefore := len(r.errs)
	g := Grant{Place: r.placeOf(v)}
	var users, consent, clipboard, record, block, notice *hujson.Value // nil if the key is absent; they locate errors below
	if !r.readObject(v, "a grant",
		field{"src", func(v *hujson.Value) { r.readList(v, `"src"`, mustNotBeEmpty, r.selectorReader(&g.Src, sourceSide())) }},
		field{"dst", func(v *hujson.Value) {
			r.readList(v, `"dst"`, mustNotBeEmpty, r.selectorReader(&g.Dst, destinationSide()))
		}},
		field{"verbs", func(v *hujson.Value) { r.readList(v, `"verbs"`, mustNotBeEmpty, r.verbReader(&g.Verbs)) }},
		field{"users", func(v *hujson.Value) {
			users = v
			r.readList(v, `"users"`, mustNotBeEmpty, r.userReader(&g.Users))
		}},
		field{"consent", func(v *hujson.Value) {
			consent = v
			g.Consent = r.readBool(v, `"consent"`)
		}},
		field{"clipboard", func(v *hujson.Value) {
			clipboard = v
			g.Clipboard = r.readClipboard(v)
		}},
		field{"ip", func(v *hujson.Value) { r.readList(v, `"ip"`, mustNotBeEmpty, r.portsReader(&g.IP)) }},
		field{"record", func(v *hujson.Value) {
			record = v
			g.Record = r.readRecord(v)
		}},
		field{"register", func(v *hujson.Value) { g.Register = r.readAccess(v, registerArea) }},
		field{"within", r.withinReader(&g.Within)},
		field{"across", func(v *hujson.Value) { g.Across = r.readBool(v, `"across"`) }},
		field{"from", r.timeReader(&g.From, `"from"`)},
		field{"until", r.timeReader(&g.Until, `"until"`)},
		field{"block", func(v *hujson.Value) {
			block = v
			g.Block = r.readBool(v, `"block"`)
		}},
		field{"monitor", func(v *hujson.Value) {
			r.out.monitoring = true
			g.Monitor = r.readAccess(v, monitorArea)
		}},
		field{"notice", func(v *hujson.Value) {
			notice = v
			g.NoticeOptional = r.readNotice(v)
		}},
	) {
		return
	}

	if len(r.errs) == errorsBefore { // otherwise a key that seems to be missing may just be misspelt
		r.checkAreaGrant(&g, registerArea)
		r.checkAreaGrant(&g, monitorArea)
		r.checkGrantKeys(&g, users)
		r.checkScreenKeys(&g, consent, notice, clipboard)
		if record != nil && !slices.ContainsFunc(g.Verbs, Verb.Recorded) {
			r.fail(r.placeOf(record), `"record" goes with shell, view and control`)
		}
		if block != nil && !slices.Contains(g.Verbs, Control) {
			r.fail(r.placeOf(block), `"block" goes with control`)
		}
	}
	r.out.Grants = append(r.out.Grants, g)
}

// checkGrantKeys checks that a grant's keys fit together, and sets the default for Users. users is
// the value of "users", or nil.
func (r *reader) checkGrantKeys(g *Grant, users *hujson.Value) {
	switch {
	case g.Src == nil:
		r.fail(g.Place, `the grant has no "src"`)
	case g.Dst == nil:
		r.fail(g.Place, `the grant has no "dst"`)
	case g.Verbs == nil && g.IP == nil && g.Register == NoRows && g.Monitor == NoRows:
		r.fail(g.Place, `the grant allows nothing: it has neither "verbs" nor "ip"`)
	case g.Across && g.IP == nil:
		r.fail(g.Place, `"across" goes with "ip"; verbs need no such word`)
	case g.Across && g.Within.isSet():
		r.fail(g.Place, `a grant holds "within" customers or "across" them, not both`)
	case !g.Until.IsZero() && !g.From.Before(g.Until):
		r.fail(g.Place, `the grant never holds: "until" is not after "from"`)
	}

	switch {
	case users != nil && g.Verbs == nil:
		r.fail(r.placeOf(users), `"users" goes with "verbs"; packets have no user`)
	case users == nil && slices.ContainsFunc(g.Verbs, Verb.TakesUser):
		g.Users = []string{"*"}
	}

	for _, s := range g.Src {
		if g.Verbs != nil && s.machinesOnly() {
			r.fail(s.Place, "%s names machines, and only technicians use verbs; give them a grant of their own with \"ip\"", s)
		}
	}
}

// checkScreenKeys checks a grant's "consent", "notice" and "clipboard". By default, a grant of
// control shares the clipboard in both directions.
func (r *reader) checkScreenKeys(g *Grant, consent, notice, clipboard *hujson.Value) {
	control := slices.Contains(g.Verbs, Control)
	switch {
	case consent != nil && !slices.ContainsFunc(g.Verbs, Verb.Watches):
		r.fail(r.placeOf(consent), `"consent" goes with view and control`)
	case notice != nil && !slices.ContainsFunc(g.Verbs, Verb.Watches):
		r.fail(r.placeOf(notice), `"notice" goes with view and control`)
	case g.NoticeOptional && g.Consent:
		r.fail(r.placeOf(notice), `the notice cannot be optional in a grant with "consent"; remove one of the two`)
	case clipboard != nil && !control:
		r.fail(r.placeOf(clipboard), `"clipboard" goes with control`)
	case clipboard == nil && control:
		g.Clipboard = ClipboardIn | ClipboardOut
	}
}

// readTest reads one test: the expectation that one source is allowed or denied one verb or port.
func (r *reader) readTest(v *hujson.Value) {
	if len(r.out.Tests) == MaxTests {
		r.fail(r.placeOf(v), "more than %d tests", MaxTests)
	}
	if len(r.out.Tests) >= MaxTests {
		return
	}

	errorsBefore := len(r.errs)
	t := Test{Place: r.placeOf(v)}
	// Each of these keys takes one value, but shares its reader with the list in a grant.
	var src []Selector
	var verbs []Verb
	var users []string
	var ports []Ports
	if !r.readObject(v, "a test",
		field{"src", func(v *hujson.Value) { r.selectorReader(&src, sourceSide())(v) }},
		field{"verb", func(v *hujson.Value) { r.verbReader(&verbs)(v) }},
		field{"user", func(v *hujson.Value) { r.userReader(&users)(v) }},
		field{"ip", func(v *hujson.Value) { r.portsReader(&ports)(v) }},
		field{"allow", func(v *hujson.Value) {
			r.readList(v, `"allow"`, mustNotBeEmpty, r.selectorReader(&t.Allow, destinationSide()))
		}},
		field{"deny", func(v *hujson.Value) {
			r.readList(v, `"deny"`, mustNotBeEmpty, r.selectorReader(&t.Deny, destinationSide()))
		}},
		field{"within", r.withinReader(&t.Within)},
		field{"at", r.timeReader(&t.At, `"at"`)},
	) || len(r.errs) > errorsBefore {
		return
	}

	switch {
	case src == nil:
		r.fail(t.Place, `the test has no "src"`)
	case t.Allow == nil && t.Deny == nil:
		r.fail(t.Place, `the test expects nothing: it has neither "allow" nor "deny"`)
	case (verbs == nil) == (ports == nil):
		r.fail(t.Place, `a test has either "verb" or "ip"`)
	case len(verbs) > 1:
		r.fail(t.Place, `a test is about one verb, not "*"`)
	case verbs != nil && src[0].machinesOnly():
		r.fail(src[0].Place, "%s names machines, and only technicians use verbs", src[0])
	case users != nil && verbs == nil:
		r.fail(t.Place, `"user" goes with "verb"; packets have no user`)
	case users != nil && users[0] == "*":
		r.fail(t.Place, `a test is about one user, not "*"`)
	case ports != nil && (ports[0].Protocol == Any || ports[0].First != ports[0].Last):
		r.fail(t.Place, "a test is about one port or icmp, not %s", ports[0])
	default:
		t.Src = src[0]
		if verbs != nil {
			t.Verb = verbs[0]
		} else {
			t.IP = ports[0]
		}
		if users != nil {
			t.User = users[0]
		}
		r.out.Tests = append(r.out.Tests, t)
	}
}
