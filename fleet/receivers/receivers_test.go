package receivers

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
)

// example is only ever parsed.
const example = `# Who is told.
timezone: Europe/Berlin # head office
heartbeat: https://beat.invalid/SECRET1
smtp:
  server: mail.invalid:587
  from: warren@example.com
  username: warren
  password: SECRET2
receivers:
  # The desk reads mail.
  - name: desk
    mail: [ann@example.com, bob@example.com]
  - name: hook
    webhook: https://hook.invalid/SECRET3
    token: SECRET4
  - name: other
    webhook: https://hook.invalid/SECRET5
  - name: phone
    url: ntfy://ntfy.invalid/SECRET6
routes:
  - to: [desk, hook]
    days: mon-fri # office hours
  - to: phone
    customer: ACME
  - to: [other, desk]
    customer: [acme, beta]
`

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func hide(text string) (string, map[string][]byte) {
	f := must(Parse([]byte(text)))
	secrets, _ := f.Hide([]byte("key"))
	return must(f.Text()), secrets
}

func reveal(text string, secrets map[string][]byte) (string, []Mistake) {
	f := must(Parse([]byte(text)))
	mistakes := f.Reveal(secrets)
	return must(f.Text()), mistakes
}

// whole is the example as a file that was sealed whole is shown, with its secrets named.
func whole() (string, map[string][]byte) {
	hidden, _ := hide(example)
	f := must(Parse([]byte(placeholderPattern.ReplaceAllString(hidden, Hidden))))
	f.InheritSecrets(f, 7)
	return must(f.Text()), map[string][]byte{WholeFileName(7): []byte(example)}
}

func TestSecretsComeBackOnlyForTheirDestination(t *testing.T) {
	for name, shown := range map[string]func() (string, map[string][]byte){
		"single": func() (string, map[string][]byte) { return hide(example) }, "whole": whole,
	} {
		hidden, secrets := shown()
		if strings.Contains(hidden, "SECRET") {
			t.Fatal(hidden)
		}
		if got, mistakes := reveal(hidden, secrets); got != example || mistakes != nil {
			t.Fatalf("%s: %v\n%s", name, mistakes, cmp.Diff(example, got))
		}
		fields := map[string]map[string]string{}
		for _, item := range must(Parse([]byte(hidden))).Items() {
			fields[item.GetId()] = item.GetFields()
		}
		hook := fields["hook"]["webhook"]
		other := fields["other"]["webhook"]
		password := fields[""]["smtp.password"]
		for _, change := range [][2]string{
			{"mail.invalid:587", "elsewhere.invalid:587"},
			{"username: warren", "username: eve"},
			{"username: warren", "username: warren\n  ca: another"},
			{hook, strings.Replace(hook, "hook.invalid", "elsewhere.invalid", 1)},
			{hook, strings.Replace(hook, "https", "http", 1)},
			{hook, "https://hook.invalid/typed"},
			{hook, other},
			{other, other + "?more"},
			{"webhook: " + other, "teams: " + other},
			{fields["hook"]["token"], password},
			{other, "https://elsewhere.invalid/" + password},
			{"ntfy://", "generic://"},
			{password, "<hidden:000000000000>"},
			{password, "<hidden:file-7.99>"},
			{password, Hidden},
		} {
			if _, mistakes := reveal(strings.Replace(hidden, change[0], change[1], 1), secrets); len(mistakes) == 0 {
				t.Errorf("%s: %q was accepted in place of %q", name, change[1], change[0])
			}
		}
	}
}

func TestANewTokenForAHiddenWebhook(t *testing.T) {
	hidden, secrets := whole()
	f := must(Parse([]byte(hidden)))
	if err := f.Edit(&fleetv1.ReceiversItem{Section: Receivers, Id: "hook", Fields: map[string]string{"token": "NEW"}}); err != nil {
		t.Fatal(err)
	}
	hidden, added := hide(must(f.Text()))
	for name, text := range added {
		secrets[name] = text
	}
	if got, mistakes := reveal(hidden, secrets); len(added) != 1 || mistakes != nil || got != strings.Replace(example, "SECRET4", "NEW", 1) {
		t.Errorf("%d new secrets, %v:\n%s", len(added), mistakes, got)
	}
}

func TestCommentsKeepNoSecret(t *testing.T) {
	hidden, _ := hide(`# the old password was OLD
# - webhook: https://old.invalid/OLD
smtp:
  # as in the vault: CURRENT
  password: CURRENT # before: OLD
`)
	if again, _ := hide(hidden); strings.Contains(hidden, "OLD") || strings.Contains(hidden, "CURRENT") || !strings.Contains(hidden, "# as in the vault:") || again != hidden {
		t.Errorf("%s\nthen\n%s", hidden, again)
	}
}

func TestEditsKeepTheRest(t *testing.T) {
	f := must(Parse([]byte(example)))
	err := f.Edit(
		&fleetv1.ReceiversItem{Section: Receivers, Id: "phone", Remove: true},
		&fleetv1.ReceiversItem{Section: Receivers, Id: "desk", Fields: map[string]string{"name": "true"}},
		&fleetv1.ReceiversItem{Section: Routes, Id: "1", Fields: map[string]string{"days": "sat"}},
		&fleetv1.ReceiversItem{Section: Routes, Id: "3", Fields: map[string]string{"customer": ""}},
		&fleetv1.ReceiversItem{Section: Routes, Fields: map[string]string{"to": "hook", "site": "a: b\nc"}},
		&fleetv1.ReceiversItem{Fields: map[string]string{"smtp.username": "mailer", "smtp.oauth2.client_id": ""}},
	)
	want := strings.NewReplacer(
		"  - name: phone\n    url: ntfy://ntfy.invalid/SECRET6\n", "", "  - to: phone\n    customer: ACME\n", "",
		"name: desk", `name: "true"`, "[desk,", `["true",`, "desk]", `"true"]`, "mon-fri", "sat", "username: warren", "username: mailer",
		"    customer: [acme, beta]\n", "  - to: hook\n    site: ['a: b', c]\n").Replace(example)
	if diff := cmp.Diff(want, must(f.Text())); err != nil || diff != "" {
		t.Error(err, diff)
	}
	if err := f.Edit(&fleetv1.ReceiversItem{Section: Routes, Id: "9"}); !errors.Is(err, ErrNoItem) {
		t.Errorf("a route that is not there: %v", err)
	}
}

func TestDropCustomer(t *testing.T) {
	f := must(Parse([]byte(example)))
	routes, receivers := f.DropCustomer("acme")
	text := must(f.Text())
	if routes != 2 || !cmp.Equal(receivers, []string{"phone"}) || strings.Contains(strings.ToLower(text), "acme") || !strings.Contains(text, "customer: beta") {
		t.Errorf("%d routes and %v:\n%s", routes, receivers, text)
	}
	if routes, receivers := f.DropCustomer("acme"); routes+len(receivers) != 0 {
		t.Errorf("again: %d routes and %v", routes, receivers)
	}
}

func FuzzReveal(f *testing.F) {
	hidden, secrets := hide(example)
	f.Add(hidden)
	f.Fuzz(func(t *testing.T, text string) {
		file, err := Parse([]byte(text))
		if err != nil {
			return
		}
		file.InheritSecrets(file, 1)
		file.Reveal(secrets)
		for _, s := range file.secretSlots() {
			if s.node.Value == "SECRET2" && !strings.Contains(text, "SECRET2") && s.destination()[1] != "mail.invalid:587" {
				t.Errorf("the password would go to %q", s.destination())
			}
		}
	})
}
