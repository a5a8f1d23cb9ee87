//go:build linux

package main

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"warren/internal/fakefeed"
)

// use is a command on the laptop, and what has to come of it.
type use struct {
	line  string // words, in double quotes where they have spaces; $NAME is what an earlier use found
	input string
	want  string // a pattern in its output and errors; a group (?P<NAME>...) finds $NAME
	code  int
	soon  bool // it may fail until the mesh has caught up
}

// do runs all the uses, whichever fail.
func (l *laptop) do(ctx context.Context, uses ...use) (failed error) {
	for _, u := range uses {
		try := func() error { return l.try(ctx, u) }
		if u.soon {
			failed = errors.Join(failed, until(ctx, "it works", try))
		} else {
			failed = errors.Join(failed, insist(ctx, try))
		}
	}
	return failed
}

func (l *laptop) try(ctx context.Context, u use) error {
	words := csv.NewReader(strings.NewReader(u.line))
	words.Comma = ' '
	args, err := words.Read()
	if err != nil {
		return fmt.Errorf("%s: %w", u.line, err)
	}
	for i, word := range args {
		args[i] = os.Expand(word, func(name string) string { return l.known[name] })
	}
	cmd := l.command(ctx, args...)
	if u.input != "" {
		cmd.Stdin = strings.NewReader(u.input)
	}
	verb, err := l.start(cmd)
	if err != nil {
		return err
	}
	err = verb.ends(ctx)
	if exitCode(err) != u.code {
		return errors.Join(fmt.Errorf("warren %s ended with %d, want %d", u.line, exitCode(err), u.code), err)
	}
	want := regexp.MustCompile(u.want)
	found := want.FindStringSubmatch(verb.said())
	if found == nil {
		return fmt.Errorf("warren %s said %q, want %s", u.line, verb.said(), u.want)
	}
	for i, name := range want.SubexpNames() {
		l.known[name] = found[i]
	}
	return nil
}

// verbsPage is written from the program's help, and has a heading for each command.
const verbsPage = "docs/verbs.md"

// page is the manual of Windows, which lists the commands that do not work there.
const page = "docs/windows.md"

// missed names the commands that the laptop has not run, and the refusals that its manual lacks.
func (l *laptop) missed() (failed error) {
	var verbs []string
	for _, heading := range regexp.MustCompile(`(?m)^### (.+)$`).FindAllStringSubmatch(text(verbsPage), -1) {
		verbs = append(verbs, heading[1])
	}
	if len(verbs) == 0 {
		return errors.New(verbsPage + " lists no verbs")
	}
	verbOf := func(line string) (longest string) {
		for _, verb := range verbs {
			if strings.HasPrefix(line+" ", verb+" ") && len(verb) > len(longest) {
				longest = verb
			}
		}
		return longest
	}
	for _, verb := range verbs {
		if !slices.ContainsFunc(l.ran, func(line string) bool { return verbOf(line) == verb }) {
			failed = errors.Join(failed, fmt.Errorf("the laptop never ran warren %s; try: add it to test/wine/laptop_commands.go", verb))
		}
	}
	_, table, _ := strings.Cut(text(page), "| does not work on Windows |")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, u := range append(refusals(), kernelTunnel()) {
		listed := slices.ContainsFunc(strings.Split(table, "\n"), func(row string) bool {
			return strings.Contains(row, "`"+verbOf(u.line)) && strings.Contains(row, u.want)
		})
		if !listed {
			failed = errors.Join(failed, fmt.Errorf("%s does not list that warren %s says %q", page, u.line, u.want))
		}
	}
	return failed
}

// papers are the files in the technician's folder.
func papers() map[string]string {
	return map[string]string{
		`Skripte\greet.sh`: "#!/bin/sh\n# --- warren\n# user: root\n# tests:\n#   - name: greets\n# ---\nif true; then\n\techo \"grün on $(uname)\"\nfi\n",
		"editor.cmd":       "@echo echo edited>>%1\n",
		"receivers.yaml": "smtp: {server: \"localhost:2525\", from: warren@example.com}\nreceivers:\n  - name: post\n    mail: [anna@example.com]\n" +
			"routes:\n  - to: [post]\n    alert: DiskFull\n    after: 12h\n",
		"rules.yaml": "groups:\n  - name: laptop\n    interval: 5s\n    rules:\n      - alert: Always\n        expr: vector(1)\n        labels: {severity: warning}\n",
		"rules_test.yaml": "rule_files: [rules.yaml]\ntests:\n  - alert_rule_test:\n      - eval_time: 1m\n        alertname: Always\n" +
			"        exp_alerts:\n          - exp_labels: {severity: warning}\n",
		"sites.hujson": `{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
	{"src": ["anna"], "dst": ["printer"], "verbs": ["forward", "ping"]}, {"src": ["laptop"], "dst": ["paris-exit"], "ip": ["*"]}]}`,
		"storage.yaml": "retention: 90d\n",
		"Profil.yml":   "description: Own\nwhen: [1.3.6.1.4.1.99999]\nreader: addresses\n",
		"Geräte.csv":   "name;kind;serial;state\nBüro-1;laptop;SX4410;in stock\n",
		"Kennwort.txt": "grün und geheim genug\n",
		"Lücken.json":  string(fakefeed.KEV(time.Now(), "CVE-2030-0001")) + "\n",
	}
}

// daily is the laptop's own node, and the first look at box.
func daily() []use {
	return []use{
		{line: "version", want: "windows/amd64"},
		{line: "status", want: "^laptop in mesh office"},
		{line: "devices", want: "box"},
		{line: "ping box", want: "box"},
		{line: `shell box -u root -n -- sh -c "echo grün; exit 7"`, want: "^grün$", code: 7},
		{line: "shell box -u root -- od -An -c", input: "a\r\n\x1ab", want: `^a +\\r +\\n +032 +b$`},
		{line: `run box -u root --yes --script Skripte\greet.sh`, want: "grün on Linux"},
		{line: "peers", want: "box"},
		{line: "names", want: "Names work only in warren's own commands here"},
		{line: "doctor"},
		{line: `bundle "für Jörg.tar.gz"`, want: "für Jörg"},
		{line: "sharing"},
		{line: "completion powershell", want: "Register-ArgumentCompleter"},
		{line: "ssh-config --install --yes", want: `\.ssh`},
		{line: "ssh-config --uninstall --yes"},
		{line: "desktop desk --no-open", want: "&to=/devices/.*/desktop"},
		// For real, these two would take desk's service.
		{line: "install --dry-run", want: "up --service"},
		{line: "uninstall --dry-run"},
	}
}

func members() []use {
	return []use{
		{line: "device set box --tag +kiosk --site Zürich --yes"},
		{line: "device box", want: "Zürich", soon: true},
		{line: "invite"},
		{line: "invites --json", want: `"id": *"(?P<invite>\w+)",\s*"state": *"open"`},
		{line: "invites revoke $invite --yes"},
		{line: `searches save kiosks """kiosk"" in device.tags"`},
		{line: "searches", want: `"kiosk" in device.tags`, soon: true},
		{line: "searches remove kiosks --yes"},
		{line: "technicians", want: "anna"},
		{line: "technicians grant anna --on tag:kiosk --yes"},
		{line: "technicians remove owner --dry-run", want: "owner"},
		{line: "audit", want: "anna"},
		{line: "audit verify"},
		{line: "controllers", want: "hq"},
		{line: "controllers remove hq --dry-run", want: "hq is the only voter", code: 5},
		{line: "policy", want: "policy apply"},
	}
}

// gateways makes box the gateway to the scenario's own LAN, on which nothing else answers.
func gateways() []use {
	return []use{
		{line: "device set box --gateway --site paris --yes"},
		{line: "gateway", want: "gateway"},
		{line: "gateway routes add 192.168.77.0/24 --site paris --yes"},
		{line: "gateway routes", want: "192.168.77.0/24"},
		{line: "gateway routes list", want: "192.168.77.0/24"},
		{line: "gateway adopt printer 192.168.77.20 --site paris --mac 02:00:00:00:00:20 --web-port 80 --yes"},
		{line: "gateway hosts", want: "printer"},
		{line: "gateway hosts list", want: "printer"},
		{line: "gateway forget-key printer.paris --yes"},
		{line: `gateway clients add phone --owner anna --out "für Änne.conf" --png "für Änne.png"`},
		{line: "gateway clients set phone --expires 7d"},
		{line: "gateway clients", want: "phone"},
		{line: "gateway clients list", want: "phone"},
		{line: "gateway clients remove phone --yes"},
		{line: "gateway exit enable --site paris --yes"},
		{line: "policy apply sites.hujson --yes"},
		{line: "gateway web printer.paris --no-open", want: "printer.paris cannot connect", code: 6, soon: true},
		{line: "gateway wake printer.paris", soon: true},
		{line: "gateway exit", want: "paris"},
		{line: "gateway exit list", want: "paris"},
		{line: "gateway exit off"},
	}
}

// dismantling takes back what gateways has set up.
func dismantling() []use {
	return []use{
		{line: "policy apply policy.hujson --yes"},
		{line: "gateway exit disable --site paris --yes"},
		{line: "gateway hosts remove printer.paris --yes"},
		{line: "gateway sites", want: "paris"},
		{line: "gateway sites rename paris lyon --yes"},
		{line: "gateway routes remove 192.168.77.0/24 --site lyon --yes"},
	}
}

func monitoring() []use {
	return []use{
		{line: "alerts rules check rules.yaml"},
		{line: "alerts rules test rules_test.yaml"},
		{line: "alerts rules apply rules.yaml --yes"},
		{line: "alerts rules", want: "rules"},
		{line: "alerts rules show", want: "Always"},
		{line: "alerts rules history", want: "anna"},
		{line: "alerts notify check receivers.yaml"},
		{line: "alerts notify apply receivers.yaml --yes"},
		{line: "alerts notify", want: "receivers"},
		{line: "alerts notify show", want: "post"},
		{line: "alerts notify history", want: "anna"},
		{line: "alerts notify smtp --reply-to help@example.com --dry-run", want: "help@example.com"},
		{line: "alerts notify status", want: "post", soon: true},
		// No mail server listens in the scenario's network.
		{line: "alerts notify test post", want: "connection refused", code: 6},
		{line: "report schedule monday health --to post"},
		{line: "report schedules", want: "monday"},
		{line: "report unschedule monday --yes"},
		{line: "alerts notify reset --yes"},
		{line: "storage check storage.yaml"},
		{line: "storage apply storage.yaml --yes"},
		{line: "storage", want: "retention"},
		{line: "storage show", want: "90d"},
		{line: "storage history", want: "anna"},
		{line: "storage reset --yes"},
		{line: `query "warren_memory_used_ratio{device=""box""}"`, want: "box", soon: true},
		{line: `report inventory --out "Geräte.html" --timezone Europe/Berlin`},
		{line: "top box --count 1", want: "PID"},
		{line: "alerts --active --json", want: `"id": *"(?P<alert>\w+)",\s*"name": *"Always"`, soon: true},
		{line: "alerts ack $alert"},
		{line: "alerts silence $alert --for 1h"},
		{line: "alerts maintenance box --for 1h"},
		{line: "alerts silences --json", want: `"id": *"(?P<silence>\w+)"`},
		{line: "alerts silences end $silence"},
		{line: "alerts rules reset --yes"},
	}
}

func jobs() []use {
	return []use{
		{line: `script add Skripte\greet.sh`, want: "greet"},
		{line: "script import Skripte", want: "greet"},
		{line: "script edit greet"},
		{line: "script show greet", want: "fi\necho edited$"},
		{line: "script history greet", want: "anna"},
		{line: "script", want: "script"},
		{line: "script list", want: "greet"},
		{line: `script test Skripte\greet.sh box`, want: "greets"},
		{line: "job create box --library greet --name greeting --when-online --yes"},
		{line: "job show greeting --wait", want: "box"},
		{line: "job logs greeting", want: "grün on Linux", soon: true},
		{line: "job again greeting --yes"},
		{line: "job", want: "job"},
		{line: "job list", want: "greeting"},
		{line: "script remove greet --yes"},
		{line: "job create spare -u root --name later --when-online --at 03:00 --zone Europe/Berlin --yes -- true"},
		{line: "job approve later --yes", want: "not waiting for approval", code: 5},
		{line: "job cancel later --yes"},
		{line: "patches"},
		{line: "patches log"},
		{line: "posture"},
		{line: "service", want: "service restart"},
		{line: "software", want: "software install"},
		// Each of these would change the machine that the scenario runs on.
		{line: "patches apply spare --dry-run", want: "spare"},
		{line: "patches undo spare --dry-run", want: "spare"},
		{line: "posture accept spare --dry-run", want: "spare"},
		{line: "posture fix spare --dry-run", want: "spare"},
		{line: "posture scan spare --dry-run -- /srv", want: "spare"},
		{line: "process", want: "process kill"},
		{line: "process kill spare --dry-run -- nginx", want: "spare"},
		{line: "service start spare --dry-run -- nginx", want: "spare"},
		{line: "service stop spare --dry-run -- nginx", want: "spare"},
		{line: "service restart spare --dry-run -- nginx", want: "spare"},
		{line: "service enable spare --dry-run -- nginx", want: "spare"},
		{line: "service disable spare --dry-run -- nginx", want: "spare"},
		{line: "software install spare --dry-run -- htop", want: "spare"},
		{line: "software remove spare --dry-run -- htop", want: "spare"},
		{line: "reboot spare --dry-run", want: "spare"},
		{line: "shutdown spare --dry-run", want: "spare"},
		// It needs a package of a release.
		{line: `update box -- "$here\*.YAML"`, want: ".yaml: ", code: 2},
		{line: "wake box --dry-run", want: "box"},
	}
}

func vulnerabilities() []use {
	return []use{
		{line: "patches feeds set --fetch=false"},
		{line: "patches feeds import Lücken.json", want: "kev +current"},
		{line: "patches feeds", want: "kev +current"},
		{line: "patches feeds list", want: "kev +current"},
		{line: "patches vulnerabilities", want: "unknown"},
		{line: "patches feeds remove kev --yes", want: "is removed"},
		{line: "patches accept CVE-2030-0001 --on box --until 7d --reason isolated --yes", want: "CVE-2030-0001"},
	}
}

// automation is what a person's laptop says to the commands of a service account.
func automation() []use {
	const refused = "only the node of a service account"
	return []use{
		{line: "api", want: refused, code: 3},
		{line: "api schema", want: `"openapi": *"3.1.0"`},
		{line: "api mcp", want: refused, code: 3},
		{line: "api tokens", want: refused, code: 3},
		{line: "api tokens add mine", want: refused, code: 3},
		{line: "api tokens remove mine --yes", want: refused, code: 3},
	}
}

// refusals are what Windows cannot do. The manual has to list each, with the words in want.
func refusals() []use {
	const controller, gateway = "runs Windows, so it cannot be a controller", "runs Windows, so it cannot be a gateway"
	return []use{
		{line: "init --name other --state other", want: controller, code: 2},
		{line: "restore mesh.age --state other", want: controller, code: 2},
		{line: "controllers recover", want: controller, code: 2},
		{line: "controllers add laptop --yes", want: controller, code: 2},
		{line: "demo", want: controller, code: 2},
		{line: "demo env", want: controller, code: 2},
		{line: "demo status", want: controller, code: 2},
		{line: "demo start controllers", want: controller, code: 2},
		{line: "demo stop controllers", want: controller, code: 2},
		{line: "device set desk --gateway --site paris --yes", want: gateway, code: 2},
		{line: "backup mesh.age", want: "this machine is not a controller", code: 5},
		{line: "gateway exit use paris", want: "cannot route the machine's traffic", code: 5},
	}
}

// kernelTunnel is the refusal that needs the node to be down.
func kernelTunnel() use {
	return use{line: "up --tun kernel --listen :42100 --console localhost:7791", want: "this system has no tunnel device for warren", code: 6}
}

// farewell leaves hq and desk to themselves.
func farewell() []use {
	return []use{
		{line: "revoke box --reason sold --yes"},
		{line: "down"},
		kernelTunnel(),
		{line: "leave --yes"},
	}
}
