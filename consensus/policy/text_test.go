package policy_test

import (
	"strings"
	"testing"

	"warren/consensus/policy"
)

// A Windows account is written with two backslashes; who writes one is told so,
// whatever letter stands behind it.
func TestOneBackslash(t *testing.T) {
	for _, name := range []string{"ben", "fred", "nina", "rob", "tom", "anna", "Zoe", "ulf"} {
		text := "{\"grants\": [\n  {\"src\": [\"anna\"], \"dst\": [\"*\"], \"verbs\": [\"shell\"],\n   \"users\": [\"ACME\\" + name + "\"]}\n]}"
		_, err := policy.Parse([]byte(text))
		if err == nil || !strings.HasPrefix(err.Error(), "3:14: ") || !strings.Contains(err.Error(), `write two backslashes: "ACME\\`+name+`"`) {
			t.Errorf("%s: %v", name, err)
		}
		p, err := policy.Parse([]byte(strings.ReplaceAll(text, `\`, `\\`)))
		if err != nil || p.Grants[0].Users[0] != `ACME\`+name {
			t.Errorf("%s with two: %v", name, err)
		}
	}
}

// Who copied a policy out of a document or a chat is told which characters were
// changed there.
func TestEmbellishedText(t *testing.T) {
	for text, want := range map[string]string{
		"{\n “grants”: []}":        `2:2: the quotation mark “ was changed on its way here; type a plain " in its place`,
		"{\"grants\": [„a“]}":      `1:13: the quotation mark „ was changed`,
		"{\n\u00a0\"grants\": []}": "2:1: a space that does not break lines; type a plain one",
	} {
		if _, err := policy.Parse([]byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
