//go:build linux

package system

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/internal/waittest"
)

// format7 is the release with monitoring, jobs, sites and WireGuard clients.
const format7 = "fa7447a7ed0f486bc8896c4b30dcbb4a2b1de20c"

// A mesh of format 7 that holds history, rules, receivers, scripts, jobs, sites and
// clients is upgraded one machine at a time. People go on working at every step, and
// afterwards every list says all that it said before.
func TestUpgradeFromFormat7(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, format7)
	u.hq = u.found()
	u.controllers = append(u.grow(u.hq, "hq-2", "hq-3"), u.hq)
	u.anna = u.join(u.hq, "anna", "--role", "technician", "--admin")
	kiosk, web := u.join(u.anna, "kiosk", "--role", "gateway", "--site", "Paris"), u.join(u.anna, "web", "--role", "gateway", "--site", "Lyon")
	u.devices = []*daemon{kiosk, web}
	u.members = slices.Concat([]*daemon{u.anna}, u.devices, u.controllers)
	agree(t, u.members...)

	hook := &webhook{}
	server := httptest.NewServer(hook)
	defer server.Close()
	u.fill(server.URL)
	until(t, timeout, "the webhook hears of the alert", func() bool { return hook.states() == "firing" })
	u.anna.sees(`warren_load1{device="web"}`, "web")
	past := fmt.Sprintf(`warren_load1{device="web"} @ %d`, time.Now().Unix()+1)
	before := u.lists()

	for _, o := range slices.Concat([]*daemon{kiosk, u.anna}, u.controllers, []*daemon{web}) {
		u.to(o)
		u.opensShells()
		u.worksOnEveryDevice()
		u.addsSource()
		u.writesRow()
		if status := u.anna.must("status"); strings.Contains(status, "an older one") {
			t.Errorf("only sources wait for the upgrade, and the status says %s", status)
		}
		if t.Failed() {
			t.Fatalf("it was with %s upgraded", o.name)
		}
	}
	agree(t, u.members...)

	for list, now := range u.lists() {
		if lack := lacks(now, before[list]); lack != "" {
			t.Errorf("warren %s has lost %s\nbefore: %v\nnow: %v", list, lack, before[list], now)
		}
	}
	for _, o := range u.controllers {
		o.sees(past, "web")
	}
	if got := hook.states(); got != "firing" {
		t.Errorf("the webhook has heard %q of an alert that never ended", got)
	}
	u.anna.signs(`{groups: [{name: shop, rules: [{alert: WebRuns, expr: 'warren_up{device="web"} == 2'}]}]}`, "alerts", "rules")
	until(t, timeout, "the old receiver hears of its end", func() bool { return hook.states() == "firing, resolved" })
	u.anna.must("audit", "verify")
}

// fill has the mesh hold one of everything.
func (u *upgrade) fill(webhook string) {
	u.t.Helper()
	script := filepath.Join(u.dir, "greet.sh")
	if err := os.WriteFile(script, []byte("#!/bin/sh\necho hello from $WARREN_DEVICE\n"), 0o600); err != nil {
		u.t.Fatal(err)
	}
	until(u.t, timeout, "the controllers take scripts", func() bool { return u.anna.run("script", "add", script).Code == 0 })
	u.anna.signs("receivers:\n  - name: desk\n    webhook: "+webhook+"\nroutes:\n  - to: [desk]\n", "alerts", "notify")
	// The rule looks back, because web is really offline while it is upgraded itself.
	u.anna.signs(`{groups: [{name: shop, rules: [{alert: WebRuns, expr: 'max_over_time(warren_up{device="web"}[1h]) == 1'}]}]}`, "alerts", "rules")
	for _, command := range []string{
		"alerts maintenance kiosk --reason moving --for 1d",
		"gateway routes add 127.9.0.0/24 --site paris",
		"gateway adopt printer 127.9.0.20 --site paris",
		"gateway clients add phone --gateway kiosk --json",
		"job create kiosk web --name once --library greet --yes",
		"job show once --wait",
	} {
		u.anna.must(strings.Fields(command)...)
	}
	u.anna.must("job", "create", "web", "--name", "leap", "--every", "0 2 29 2 *", "--library", "greet", "--yes")
}

// lists are what the verbs say of all that fill has made, by their words.
func (u *upgrade) lists() map[string]any {
	u.t.Helper()
	all := map[string]any{}
	for _, list := range []string{
		"alerts rules show", "alerts notify show", "alerts silences", "script show greet",
		"job logs once", "job show leap", "gateway routes", "gateway clients", "policy show",
	} {
		until(u.t, timeout, "anna reads "+list, func() bool {
			var answer any
			r := u.anna.run(append([]string{"--json"}, strings.Fields(list)...)...)
			err := json.Unmarshal([]byte(r.Stdout), &answer)
			all[list] = answer
			return r.Code == 0 && err == nil
		})
	}
	return all
}

// lacks names a part of old, a JSON value, that now does not have. Keys may be added.
func lacks(now, old any) string {
	switch old := old.(type) {
	case map[string]any:
		now, _ := now.(map[string]any)
		for key, value := range old {
			if lack := lacks(now[key], value); lack != "" {
				return "." + key + lack
			}
		}
	case []any:
		now, _ := now.([]any)
		for i, value := range old {
			if !slices.ContainsFunc(now, func(one any) bool { return lacks(one, value) == "" }) {
				return fmt.Sprintf("[%d]", i)
			}
		}
	default:
		if now != old {
			return fmt.Sprintf(" = %v", old)
		}
	}
	return ""
}

// worksOnEveryDevice wants a terminal, a copy and a script of the library between any
// two builds.
func (u *upgrade) worksOnEveryDevice() {
	u.t.Helper()
	for _, d := range u.devices {
		if out := u.anna.must("shell", "-t", d.name, "--", "tty"); !strings.Contains(out, "/dev/") {
			u.t.Errorf("the terminal on %s is %q", d.name, out)
		}
		there, back := d.name+":"+filepath.Join(u.t.TempDir(), "there"), filepath.Join(u.t.TempDir(), "back")
		u.anna.must("cp", "doc.go", there)
		u.anna.must("cp", there, back)
		if got, err := os.ReadFile(back); !strings.Contains(string(got), "package system") {
			u.t.Errorf("the copy from %s: %q, %v", d.name, got, err)
		}
		until(u.t, timeout, "the script runs on "+d.name, func() bool {
			return u.anna.run("run", d.name, "--library", "greet", "--yes").Stdout == "hello from "+d.name+"\n"
		})
		if u.runs(u.anna) && !u.runs(d) { // it would run the job without a way back
			u.anna.refused(3, "cannot read the work", "run", d.name, "--undo", u.file("undo.sh", "true"), "--", "true")
		}
	}
}
