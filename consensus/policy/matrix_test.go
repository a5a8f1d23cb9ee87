package policy_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/consensus/policy"
)

const providerMembers = `
	laptop technician
	tablet technician
	desk technician
	acme-web customer:acme tag:web
	bolt-web customer:bolt tag:web tag:bolt-only site:bolt/HQ
	bolt-it technician customer:bolt
	technician anna on laptop
	technician ben on tablet
	technician owner on desk admin
	technician bolt-admin on bolt-it`

func cells(t *testing.T, text []byte) (out []string) {
	t.Helper()
	for _, c := range parse(t, string(text)).Cells(readMembers(t, providerMembers)) {
		out = append(out, strings.TrimSpace(fmt.Sprintf("%s@%s %d %v %s", c.Technician, c.Customer, c.Level, c.Others, policy.Period{Until: c.Until})))
	}
	return out
}

func TestTheMatrixEditsItsOwnGrantsAndShowsTheOthers(t *testing.T) {
	const before = `{
	"customers": {"acme": {}, "bolt": {"technicians": ["ben"]}, "coming": {}},
	"grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"]},
		// By technicians grant.
		{"src": ["anna"], "dst": ["customer:acme", "customer:bolt"], "verbs": ["shell", "view", "control", "ping"]},
		{"src": ["anna"], "dst": ["tag:bolt-only"], "verbs": ["files"]},
		{"src": ["ben"], "dst": ["*"], "verbs": ["run"], "within": "each"},
		{"src": ["ben"], "dst": ["customer:acme"], "verbs": ["view", "ping"], "consent": true, "until": "2025-01-01"},
	],
}`
	if diff := cmp.Diff([]string{"anna@acme 2 []", "anna@bolt 2 [2]", "ben@bolt 0 [3]", "owner@ 0 [0]"}, cells(t, []byte(before))); diff != "" {
		t.Errorf("before (-want +got):\n%s", diff)
	}
	text, err := policy.SetCells([]byte(before),
		policy.Cell{Technician: "anna", Customer: "bolt"},
		policy.Cell{Technician: "anna", Customer: "coming", Level: policy.Support},
		policy.Cell{Technician: "ben", Customer: "acme", Level: policy.Full, Until: year(2027)},
		policy.Cell{Technician: "ben", Customer: "coming", Level: policy.Full, Until: year(2027)},
		policy.Cell{Technician: "ben", Level: policy.Look},
	)
	if err != nil {
		t.Fatal(err)
	}
	want := strings.NewReplacer(`"customer:bolt"]`, `"customer:coming"]`,
		`{"src": ["ben"], "dst": ["customer:acme"], "verbs": ["view", "ping"], "consent": true, "until": "2025-01-01"},`,
		`{"src": ["ben"], "dst": ["customer:acme", "customer:coming"], "verbs": ["*"], "users": ["*", "root"], "until": "2027-01-01"},
		{"src": ["ben"], "dst": ["*"], "verbs": ["view", "ping"], "consent": true},`).Replace(before)
	if diff := cmp.Diff(want, string(text)); diff != "" {
		t.Errorf("text (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{
		"anna@acme 2 []", "anna@bolt 0 [2]", "anna@coming 2 []",
		"ben@ 1 []", "ben@acme 3 [] until 2027-01-01", "ben@bolt 0 [3]", "ben@coming 3 [] until 2027-01-01", "owner@ 0 [0]",
	}, cells(t, text)); diff != "" {
		t.Errorf("after (-want +got):\n%s", diff)
	}
}

func TestACellKeepsItsRecording(t *testing.T) {
	text := []byte(`{"customers": {"acme": {}, "bolt": {}}, "grants": [
		{"src": ["anna"], "dst": ["customer:acme"], "verbs": ["shell", "view", "control", "ping"], "record": true},
		{"src": ["anna"], "dst": ["customer:bolt"], "verbs": ["*"], "users": ["*", "root"]},
		{"src": ["anna"], "dst": ["customer:bolt"], "verbs": ["view", "ping"], "consent": true, "record": true},
	]}`)
	read := func() []policy.Cell { return parse(t, string(text)).Cells(readMembers(t, providerMembers)) }
	acme := read()[0]
	if acme.Level != policy.Support || !acme.Recorded || len(acme.Others) > 0 {
		t.Fatalf("the recorded grant is shown as %+v", acme)
	}

	bolt := read()[1]
	acme.Level, bolt.Level = policy.Full, policy.Support
	text, err := policy.SetCells(text, acme, bolt)
	if err != nil {
		t.Fatal(err)
	}
	if got := read(); got[0].Level != policy.Full || !got[0].Recorded || got[1].Recorded || len(got[1].Others) != 1 {
		t.Errorf("with other levels the cells are %+v in\n%s", got, text)
	}
}

// Whoever has a verb on a machine has a level or another grant in its customer's cell, or on "*".
func TestTheMatrixHidesNoRight(t *testing.T) {
	for seed := range uint64(300) {
		r := random{rand.New(rand.NewPCG(seed, 6))}
		text, dir := r.policy(), r.members()
		p := parse(t, text)
		all, c := p.Cells(dir), policy.Compile(p, dir)
		for _, d := range dir.Devices {
			for _, g := range c.Sessions(d.ID) {
				if !slices.ContainsFunc(all, func(cell policy.Cell) bool {
					here := cell.Customer == code(d) || cell.Customer == "" && p.Grants[g.Grant].Everywhere()
					return here && cell.Technician == g.Technician.Name && (cell.Level > 0 || slices.Contains(cell.Others, g.Grant))
				}) {
					t.Fatalf("seed %d: grant %d of %s on %s is not in %v\n%s", seed, g.Grant, g.Technician.Name, d.Name, all, text)
				}
			}
		}
	}
}

func TestAnExcerptHasOwnGrantsAndNoHiddenWord(t *testing.T) {
	p := parse(t, `{
		"customers": {"acme": {"technicians": ["group:bolt-fans"]}, "bolt": {}}, // bolt pays late
		"groups": {"group:bolt-fans": ["anna", "bolt-admin"]},
		"grants": [
			{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"]},
			{"src": ["group:bolt-fans"], "dst": ["tag:web", "tag:bolt-only", "bolt-web", "site:bolt/HQ"], "verbs": ["control"], "clipboard": "in", "within": ["acme", "bolt"]},
			{"src": ["anna"], "dst": ["customer:bolt"], "verbs": ["shell"], "users": ["bolt"], "until": "2025-01-01"},
			{"src": ["tag:web"], "dst": ["laptop", "desk"], "ip": ["tcp:80"]},
		],
		"tests": [{"src": "anna", "verb": "shell", "deny": ["bolt-web"]}]}`)
	dir := readMembers(t, providerMembers)
	visible := policy.Compile(p, dir).VisibleTo("anna")
	dir.Devices = slices.DeleteFunc(dir.Devices, func(d policy.Device) bool { return d.Customer == "bolt" })
	dir.Technicians = dir.Technicians[:3]
	shown := p.Shown(visible, dir)
	const want = `// This is an excerpt: the grants that apply to you. Admins see the whole policy.
{
	"customers": {
		"acme": {"technicians": ["anna"]},
	},
	"grants": [
		{"src": ["anna"], "dst": ["tag:web"], "verbs": ["control"], "clipboard": "in", "within": ["acme"]},
	],
}
`
	if diff := cmp.Diff(want, string(shown.Excerpt(dir, "anna", idOf("laptop")))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := string(shown.Excerpt(dir, "", idOf("acme-web"))); strings.Contains(got, "bolt") || len(parse(t, got).Grants) != 3 {
		t.Errorf("a machine of acme is shown\n%s", got)
	}
}

// What is left of a policy answers as the whole does, and every grant is written as it is read.
func TestWhatIsShownMeansTheSame(t *testing.T) {
	for seed := range uint64(200) {
		r := random{rand.New(rand.NewPCG(seed, 7))}
		text, dir := r.policy(), r.members()
		dir.Devices = slices.DeleteFunc(dir.Devices, func(d policy.Device) bool { return code(d) == "b" })
		p := parse(t, text)
		if slices.ContainsFunc(p.Grants, func(g policy.Grant) bool {
			return g.Verbs != nil && g.IP != nil && namesCustomer(g.Src, policy.Device{Customer: "b"})
		}) {
			continue // see Shown
		}
		shown := p.Shown(policy.Visibility{Customers: []string{"a", "c"}}, dir)
		written := p.Grants[:0:0]
		for _, g := range p.Grants {
			head, _, _ := strings.Cut(text, "\n")
			written = append(written, parse(t, head+g.Text()+"]}").Grants...)
		}
		rewritten := *p
		rewritten.Grants = written
		for name, other := range map[string]*policy.Policy{"shown": shown, "written again": &rewritten} {
			diff := policy.Compare(p, other, dir)
			if slices.ContainsFunc(slices.Concat(diff.Allowed, diff.Denied), func(c policy.Change) bool { return !c.Later }) {
				t.Fatalf("seed %d: %s, it differs in %+v\n%s", seed, name, diff, text)
			}
		}
	}
}

func TestAGrantOnAllMachinesLeavesHostsClosed(t *testing.T) {
	p := parse(t, `{
	"customers": {"acme": {}, "bolt": {}},
	"grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
		{"src": ["anna"], "dst": ["customer:acme"], "verbs": ["*"]},
		{"src": ["ben"], "dst": ["*"], "verbs": ["view"], "consent": true},
		{"src": ["ben"], "dst": ["*"], "verbs": ["files"]},
	],
}`)
	for i, want := range []policy.Level{policy.Full, policy.Support, policy.Look, policy.NoAccess} {
		if got := p.Grants[i].Includes(); got != want {
			t.Errorf("grant %d includes the level %d, want %d", i, got, want)
		}
	}
	c := policy.Compile(p, readMembers(t, providerMembers+"\ngw-paris gateway customer:acme site:paris\nhost paris printer 192.168.1.9"))
	got := [][]string{c.ClosedHosts("owner", "acme"), c.ClosedHosts("anna", "acme"), c.ClosedHosts("owner", "bolt")}
	if diff := cmp.Diff([][]string{{"printer"}, nil, nil}, got); diff != "" {
		t.Errorf("closed hosts (-want +got):\n%s", diff)
	}
}
