package policy_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/consensus/policy"
)

const keyedMembers = `
hq controller tag:office
desk technician tag:office
laptop technician
web tag:office
home byod services tag:office
technician ann on hq admin
technician cem on desk
technician bob on laptop
`

func TestExplainNamesTheKeysAndAGrantThatWorks(t *testing.T) {
	dir := readMembers(t, keyedMembers)
	const grant = `{"src": ["bob"], "dst": ["*"], "verbs": ["shell", "view"], "ip": ["tcp:445"]}`
	for _, c := range []struct{ dst, verb, reason, missing string }{
		{"hq", "shell", "hq holds the key of ann and a controller's key", `{"src": ["bob"], "dst": ["hq"], "verbs": ["shell"], "users": ["bob"]}`},
		{"role:technician", "shell", "desk holds the key of cem", `{"src": ["bob"], "dst": ["role:technician", "desk"], "verbs": ["shell"], "users": ["bob"]}`},
		{"tag:office", "tcp:445", "home belongs to its user, so only a grant that names it", `{"src": ["bob"], "dst": ["tag:office", "home"], "ip": ["tcp:445"]}`},
		{"hq", "view", "when whoever is there agrees (it holds the key of ann", ""},
		{"laptop", "shell", "lets bob use shell on laptop", ""},
	} {
		q, err := policy.ParseQuestion("bob", c.dst, c.verb, "")
		if err != nil {
			t.Fatal(err)
		}

		answer := parse(t, `{"grants": [`+grant+`]}`).Explain(q, dir)
		if answer.Allowed != (c.missing == "") || answer.Missing != c.missing || !strings.Contains(answer.Reasons[0], c.reason) {
			t.Errorf("%s on %s: %+v", c.verb, c.dst, answer)
		}
		if answer := parse(t, `{"grants": [`+grant+`, `+c.missing+`]}`).Explain(q, dir); !answer.Allowed {
			t.Errorf("%s on %s with the missing grant: %+v", c.verb, c.dst, answer)
		}
	}
}

func TestAPolicySaysWhoseKeysItHandsOver(t *testing.T) {
	dir := readMembers(t, keyedMembers)
	before := parse(t, `{"groups": {"group:desk": ["bob"]}, "grants": [
		{"src": ["bob"], "dst": ["*"], "verbs": ["shell"]},
		{"src": ["group:desk"], "dst": ["desk"], "verbs": ["files"]},
	]}`)
	for grant, want := range map[string][]string{
		`{"src": ["bob"], "dst": ["hq"], "verbs": ["shell"]}`:                      {"this hands the key of ann and a controller's key to bob, who can use it on hq"},
		`{"src": ["zoe"], "dst": ["laptop"], "verbs": ["view"]}`:                   {"this hands the key of bob to zoe, who can use it on laptop"},
		`{"src": ["*"], "dst": ["laptop"], "verbs": ["forward"]}`:                  {"this hands the key of bob to cem, who can use it on laptop"},
		`{"src": ["bob"], "dst": ["desk"], "verbs": ["files"], "users": ["root"]}`: {"this hands the key of cem to bob, who can use it on desk"},
		`{"src": ["bob"], "dst": ["desk"], "verbs": ["files"]}`:                    nil,
		`{"src": ["bob"], "dst": ["hq"], "verbs": ["control"], "consent": true}`:   nil,
		`{"src": ["bob"], "dst": ["*", "web", "laptop"], "verbs": ["*"]}`:          nil,
		`{"src": ["ann"], "dst": ["laptop"], "verbs": ["*"]}`:                      nil,
	} {
		var got []string
		for _, access := range policy.KeysHandedOver(before, parse(t, `{"grants": [`+grant+`]}`), dir) {
			got = append(got, access.Warning())
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", grant, diff)
		}
	}
}

func TestATestThatOnlyLacksANameBlocksNoChange(t *testing.T) {
	dir := readMembers(t, keyedMembers)
	withTest := func(grant, test string) *policy.Policy {
		return parse(t, `{"grants": [`+grant+`], "tests": [`+test+`]}`)
	}
	const grant = `{"src": ["bob"], "dst": ["*"], "verbs": ["shell"], "ip": ["tcp:445"]}`

	for _, test := range []string{
		`{"src": "bob", "verb": "shell", "allow": ["hq"]}`,
		`{"src": "bob", "verb": "shell", "allow": ["role:controller"]}`,
		`{"src": "bob", "ip": "tcp:445", "allow": ["home"]}`,
	} {
		p := withTest(grant, test)
		if _, err := p.Check(dir, withTest(grant, "")); err == nil {
			t.Errorf("%s passes as a new test", test)
		}
		warnings, err := p.Check(dir, p)
		isWarned := slices.ContainsFunc(warnings, func(w policy.Warning) bool { return strings.Contains(w.Msg, "only a grant that names it") })
		if err != nil || !isWarned {
			t.Errorf("%s as a test in force: %v, %v", test, warnings, err)
		}
		if _, err := withTest("", test).Check(dir, p); err == nil {
			t.Errorf("%s passes without any grant", test)
		}
	}

	wildcards := `{"src": "bob", "verb": "shell", "allow": ["role:technician"], "deny": ["hq"]}, {"src": "bob", "ip": "tcp:445", "allow": ["tag:office"]}`
	if warnings, err := withTest(grant, wildcards).Check(dir, nil); err != nil || warnings != nil {
		t.Errorf("wildcards in a test: %v, %v", warnings, err)
	}
}
