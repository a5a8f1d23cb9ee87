package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"warren/consensus/policy"
	"warren/consensus/state/statetest"
	"warren/consensus/trust"
)

const (
	registerCustomers = `"customers": {"acme": {"technicians": ["anna"]}, "bolt": {}}`
	registerGrants    = `{` + registerCustomers + `, "grants": [
		{"src": ["*"], "register": "write", "within": "each"},
		{"src": ["anna", "ben"], "dst": ["customer:bolt"], "verbs": ["ping"], "register": "read"},
		{"src": ["cleo"], "dst": ["*"], "register": "read"},
		{"src": ["cleo"], "dst": ["customer:bolt"], "register": "write", "from": "2030-01-01", "until": "2031-01-01"},
		{"src": ["dora"], "dst": ["*"], "verbs": ["*"]},
		{"src": ["emil"], "dst": ["customer:acme", "customer:bolt"], "register": "write", "within": ["acme"]}]}`
	registerMembers = `
		laptop technician
		desk technician customer:acme
		db customer:bolt
		technician root on laptop admin
		technician anna on laptop
		technician ben on laptop
		technician cleo on laptop
		technician emil on laptop
		technician fred on desk`
)

func TestWhoReadsAndWritesTheRegister(t *testing.T) {
	p, log := parse(t, registerGrants), statetest.New(t, "acme").Log()
	const none, all = "{{false []} {false []}}", "{{true []} {true []}}"
	for _, c := range []struct {
		who  trust.Technician
		now  time.Time
		want string
	}{
		{trust.Technician{Name: "anna"}, year(2029), "{{false [acme bolt]} {false [acme]}}"},
		{trust.Technician{Name: "anna", Revoked: true}, year(2029), none},
		{trust.Technician{Name: "anna", NotAfter: year(2029)}, year(2029), none},
		{trust.Technician{Name: "ben"}, year(2029), "{{false [bolt]} {false []}}"},
		{trust.Technician{Name: "cleo"}, year(2029), "{{true []} {false []}}"},
		{trust.Technician{Name: "cleo"}, year(2030), "{{true []} {false [bolt]}}"},
		{trust.Technician{Name: "cleo"}, year(2031), "{{true []} {false []}}"},
		{trust.Technician{Name: "dora"}, year(2029), none},
		{trust.Technician{Name: "emil"}, year(2029), none},
		{trust.Technician{Name: "root", Admin: true}, year(2029), all},
		{trust.Technician{Name: "root", Admin: true, Revoked: true}, year(2029), none},
	} {
		if got := fmt.Sprint(p.RegisterRights(log, c.who, c.now)); got != c.want {
			t.Errorf("%s in %d: got %s, want %s", c.who.Name, c.now.Year(), got, c.want)
		}
	}
	var unreadable *policy.Policy
	for admin, want := range map[bool]string{true: all, false: none} {
		if got := fmt.Sprint(unreadable.RegisterRights(log, trust.Technician{Name: "anna", Admin: admin}, year(2029))); got != want {
			t.Errorf("without a policy: got %s, want %s", got, want)
		}
	}
}

func TestTheRegisterShowsItsCustomerAndOpensNoMachine(t *testing.T) {
	dir := readMembers(t, registerMembers)
	p := parse(t, `{`+registerCustomers+`, "grants": [
		{"src": ["ben"], "dst": ["customer:bolt"], "register": "read"},
		{"src": ["cleo"], "dst": ["*"], "register": "read"},
		{"src": ["emil"], "dst": ["*"], "register": "read", "until": "2025-01-01"}]}`)
	c := policy.Compile(p, dir)
	for name, want := range map[string]string{"ben": "false [bolt] ", "cleo": "true [] ", "emil": "false [] "} {
		v := c.VisibleTo(name)
		if got := fmt.Sprint(v.All, v.Customers, " ", names(c.Readable(name))); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	if peers := names(slices.Collect(c.Peers(idOf("laptop")))); peers != "" {
		t.Errorf("the laptop meets %s", peers)
	}
	excerpt := string(p.Shown(c.VisibleTo("ben"), dir).Excerpt(dir, "ben", idOf("laptop")))
	if !strings.Contains(excerpt, `{"src": ["ben"], "dst": ["customer:bolt"], "register": "read"}`) || strings.Contains(excerpt, "cleo") {
		t.Errorf("ben's excerpt is %s", excerpt)
	}
}

func TestMistakesInAGrantOfTheRegister(t *testing.T) {
	for grant, want := range map[string]string{
		`"src": ["ben"], "dst": ["tag:db"], "register": "read"`:                 "granted on customer:CODE or on *, not on tag:db",
		`"src": ["ben"], "dst": ["db"], "verbs": ["view"], "register": "write"`: "not on db",
		`"src": ["tag:db"], "dst": ["*"], "register": "read"`:                   "only technicians use the register",
		`"src": ["ben"], "dst": ["*"], "register": "all"`:                       `"read" or "write"`,
		`"src": ["ben"], "dst": ["*"], "register": ""`:                          `"read" or "write"`,
		`"src": ["ben"], "register": "read"`:                                    `no "dst"`,
		`"src": ["*"], "verbs": ["view"], "register": "read", "within": "each"`: `no "dst"`,
	} {
		if _, err := policy.Parse([]byte(`{"grants": [{` + grant + `}]}`)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", grant, err, want)
		}
	}
}

func TestCompareTheRegister(t *testing.T) {
	dir := readMembers(t, registerMembers)
	lines := func(changes []policy.Change) (out []string) {
		for _, c := range changes {
			if !c.OfRegister() {
				t.Errorf("%v is not about the register", c)
			}
			out = append(out, strings.TrimSpace(fmt.Sprint(c.Later, c.Who, " ", c.Right(), " ", c.On, " ", c.Period)))
		}
		return out
	}
	const reads = `{"src": ["ben"], "dst": ["customer:bolt"], "register": "read"}`
	for _, c := range []struct {
		before, after string
		want          []string
	}{
		{``, reads, []string{"false [ben] register:read [customer:bolt]"}},
		{reads, strings.Replace(reads, `"read"`, `"write"`, 1), []string{"false [ben] register:write [customer:bolt]"}},
		{reads, strings.Replace(reads, `customer:bolt`, `*`, 1), []string{"false [ben] register:read [*]"}},
		{reads, reads + `,` + reads, nil},
		{``, `{"src": ["role:admin"], "dst": ["*"], "register": "write"}`, nil},
		{``, `{"src": ["root", "zoe"], "dst": ["*"], "register": "read"}`, []string{"true [root zoe] register:read [*]"}},
		{
			`{"src": ["ben"], "dst": ["*"], "register": "read", "until": "2030-01-01"}`,
			`{"src": ["ben"], "dst": ["*"], "register": "read", "until": "2031-01-01"}`,
			[]string{"false [ben] register:read [*] from 2030-01-01 until 2031-01-01"},
		},
		{``, `{"src": ["*"], "register": "read", "within": "each"}`, []string{
			"false [anna fred] register:read [customer:acme]", "true [* in any customer] register:read [any customer]",
		}},
	} {
		before, after := parse(t, `{`+registerCustomers+`, "grants": [`+c.before+`]}`), parse(t, `{`+registerCustomers+`, "grants": [`+c.after+`]}`)
		if diff := cmp.Diff(c.want, lines(policy.Compare(before, after, dir).Allowed)); diff != "" {
			t.Errorf("%s newly allows (-want +got):\n%s", c.after, diff)
		}
		if diff := cmp.Diff(c.want, lines(policy.Compare(after, before, dir).Denied)); diff != "" {
			t.Errorf("going back from %s denies (-want +got):\n%s", c.after, diff)
		}
	}
	template := parse(t, `{`+registerCustomers+`, "grants": [{"src": ["*"], "register": "read", "within": "each"}]}`)
	moved := policy.CompareMembers(template, dir, readMembers(t, strings.Replace(registerMembers, "customer:acme", "customer:bolt", 1)))
	if got := fmt.Sprint(lines(moved.Allowed), lines(moved.Denied)); got != "[false [fred] register:read [customer:bolt]] [false [fred] register:read [customer:acme]]" {
		t.Errorf("moving a technician's machine gives %s", got)
	}
}

func TestExplainTheRegister(t *testing.T) {
	p, dir := parse(t, registerGrants), readMembers(t, registerMembers)
	for question, want := range map[string]string{
		"anna customer:acme register:write": "true [0] grant 1 (line 2) lets anna write the register of customer:acme",
		"fred customer:acme register":       "true [0] grant 1 (line 2) lets fred read",
		"root * register:write":             "true [] root is an admin",
		"ben customer:bolt register:write":  `grant 2 (line 3) only lets ben read it {"src": ["ben"], "dst": ["customer:bolt"], "register": "write"}`,
		"ben * register:read":               "false [] no grant lets ben read the whole register",
		"cleo customer:bolt register:write": "has not begun",
		"db * register:read":                "false [] db means no technician",
		"ben db register:read":              "not on db",
	} {
		w := strings.Fields(question)
		q, err := policy.ParseQuestion(w[0], w[1], w[2], "")
		got := fmt.Sprint(err)
		if err == nil {
			a := p.Explain(q, dir)
			got = fmt.Sprint(a.Allowed, a.Grants, " ", strings.Join(a.Reasons, "; "), " ", a.Missing)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", question, got, want)
		}
	}
}

func TestTheFormGivesTheRegister(t *testing.T) {
	dir := readMembers(t, registerMembers)
	text := []byte(`{` + registerCustomers + `, "grants": [{"src": ["ben"], "dst": ["customer:bolt"], "verbs": ["view", "ping"], "consent": true, "register": "read"}]}`)
	for _, cell := range []policy.Cell{
		{Level: policy.Support, Register: policy.WriteRows, RegisterUntil: year(2030)},
		{Register: policy.ReadRows},
		{Level: policy.Look},
		{},
	} {
		cell.Technician = "ben"
		cell.Customer = "bolt"
		cell.Others = []int{0}
		var err error
		if text, err = policy.SetCells(text, cell); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]policy.Cell{cell}, parse(t, string(text)).Cells(dir)); diff != "" {
			t.Errorf("(-want +got):\n%s\n%s", diff, text)
		}
	}
}
