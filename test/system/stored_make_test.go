//go:build linux

package system

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"warren/fleet/update/updatetest"
	"warren/internal/fakefeed"
	"warren/internal/simulated"
	"warren/internal/testing/mqtttest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/restictest"
)

const (
	// releaseToStore names the environment variable that scripts/store-release.sh sets to a format and a commit.
	releaseToStore = "WARREN_STORE_RELEASE"
	// storedSeconds is the Unix time by which each release has been filled. It is long past, so a clock that the
	// test fails to set shows at once.
	storedSeconds = 1_750_000_000
)

// TestStoreRelease makes the fixture of a release, and tries it with that release.
func TestStoreRelease(t *testing.T) {
	if os.Getenv(releaseToStore) == "" {
		t.Skip("scripts/store-release.sh runs it")
	}
	var format int
	var commit string
	if _, err := fmt.Sscan(os.Getenv(releaseToStore), &format, &commit); err != nil {
		t.Fatalf("%s has to be a number and a commit: %v", releaseToStore, err)
	}
	release := meshOf(t, commit).exe
	restic := restictest.Program(t)
	if !netnstest.Enter(t) {
		return
	}
	s := newStoredMesh(t, fmt.Sprintf("format-%02d.tar.gz", format))
	if _, err := os.Stat(s.archive); err == nil {
		t.Fatalf("%s exists, and what a release has stored is never replaced", s.archive)
	}
	s.Format = format
	s.isRecording = true
	// The inventories get none of this machine's accounts, disks and kernel.
	netnstest.Sh(t, `head -1 /etc/passwd >/run/passwd; mount --bind /run/passwd /etc/passwd; mount -t tmpfs none /sys/block
		echo 6.1.0 >/run/osrelease; mount --bind /run/osrelease /proc/sys/kernel/osrelease`)
	s.old = format == 3
	s.Answers = map[string]map[string]any{}
	filled := time.Unix(storedSeconds, 0).UTC()

	// After two days, the history has a block beside its log, and the inventories have a change.
	s.installLibc("2.36-8")
	s.setClocks(release, restic, filled.Add(-2*oneDay))
	s.addMachines()
	stopAll(append(s.members(), s.at("hq"))...)
	s.installLibc("2.36-9")
	s.setClocks(release, restic, filled.Add(-time.Hour/4))
	s.do(3, "hq", "controllers recover --yes") // it leaves a snapshot of Raft, which only a long log would have
	startAll(append(s.members(), s.at("hq"))...)
	s.fill()
	s.at("hq").stop()
	s.do(7, "anna", "run gw -- echo while hq was down")
	s.do(13, "gw", "tickets ask Nobody+answers")
	stopAll(s.members()...)

	s.Time = filled
	netnstest.Sh(t, "cp -a . /run/untouched")
	s.setClocks(release, restic, s.Time)
	s.openEverything()
	if t.Failed() {
		return
	}

	facts, err := json.MarshalIndent(s.storedFacts, "", "\t")
	s.check(err)
	s.write("/run/untouched/facts.json", string(facts))
	netnstest.Sh(t, fmt.Sprintf("tar -c -I 'gzip -9n' -f %s -C /run/untouched --sort name --mtime @%d --exclude '*.cache' .", s.archive, storedSeconds))
}

func stopAll(machines ...*daemon) {
	for _, o := range machines {
		o.stop()
	}
}

func (s *storedMesh) write(name, text string) { s.check(os.WriteFile(name, []byte(text), 0o700)) }

// do runs commands on a machine, if the release has a format. Each is repeated until it works, and + in
// its words stands for a space.
func (s *storedMesh) do(since int, machine string, commands ...string) {
	s.t.Helper()
	if s.Format < since {
		return
	}
	for _, command := range commands {
		words := strings.Fields(command)
		for i, word := range words {
			words[i] = strings.ReplaceAll(word, "+", " ")
		}
		s.at(machine).succeeds(words...)
	}
}

func (s *storedMesh) addMachines() {
	hq := s.found()
	s.do(9, "hq", "customers add acme --name Acme+Ltd --language de --availability 99.9 --yes")
	s.join(hq, "anna", "--role", "technician", "--admin")
	s.join(hq, "ben", "--role", "technician")
	s.join(hq, "laptop", "--owner-device")
	gateway := []string{"--role", "gateway", "--site", "Paris", "--tag", "kiosk"}
	if s.Format >= 9 {
		gateway = append(gateway, "--customer", "acme")
	}
	s.join(hq, "gw", gateway...)

	// A job for more than ten machines needs a second admin. The state folders of these are not kept.
	for _, name := range []string{"gone", "pc-1", "pc-2", "pc-3", "pc-4", "pc-5", "pc-6", "pc-7", "pc-8"} {
		s.join(hq, name).stop()
	}
	if s.Format >= 7 {
		hq.sees(`warren_load1{device="gw"}`, "gw")
	}
	if s.Format >= 18 {
		bot := s.join(hq, "bot", "--role", "technician", "--service-account")
		s.write("bot/warren.yaml", "api: "+storedAPI)
		s.Token = strings.TrimSpace(bot.must("api", "tokens", "add", "first"))
	}
}

// fill stores one of each kind of data that the release knows.
func (s *storedMesh) fill() {
	anna := s.at("anna")
	s.write("passphrase", "correct horse\n")
	s.addPolicy()
	s.do(3, "anna", "revoke gone --reason it+was+stolen --yes", "shell gw -- true")
	if s.Format >= 7 {
		s.addMonitoring()
		s.addJobs()
	}
	s.do(7, "anna",
		"device set pc-1 --name till --yes",
		"gateway routes add 127.9.0.0/24 --site paris",
		"gateway adopt printer 127.9.0.20 --site paris",
		"gateway clients add phone --gateway gw --json",
		"forward gw 8004:localhost:8001 --keep")
	s.do(7, "laptop", "sharing on")
	if s.Format >= 9 {
		s.addSources()
		s.addRegister()
	}
	if s.Format >= 13 {
		s.addProviderWork()
	}
	if s.Format >= 18 {
		s.addAutomation()
	}
	s.do(9, "ben", "technicians passphrase --secret-file passphrase")

	s.Link = read[struct{ Link string }](anna, "invite", "--uses", "2").Link
	s.Claim = read[struct{ ID string }](s.at("newcomer"), "join", s.Link, "--name", "newcomer", "--yes", "--no-wait").ID
	agree(s.t, append(s.members(), s.at("hq"))...)
	s.do(3, "hq", "backup --passphrase-file passphrase mesh.age")
	if s.Format >= 13 {
		s.do(13, "anna", "continuity drill") // it waits for a backup of the controller in the store
		netnstest.Sh(s.t, "cp $(ls store/controllers/*.age | tail -1) from-store.age")
	}
}

func (s *storedMesh) addPolicy() {
	grant := `"dst": ["tag:kiosk"]`
	if s.Format >= 13 {
		grant = `"dst": ["customer:acme"], "record": "required"`
	}
	customers := ""
	if s.Format >= 9 {
		customers = `"customers": {"acme": {}},`
	}
	s.write("policy.json", `{`+customers+`"grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
		// Ben works at the branch.
		{"src": ["ben"], `+grant+`, "verbs": ["*"], "users": ["*", "root"]},
	]}`)
	s.do(3, "anna", "policy apply policy.json")
}

func (s *storedMesh) addMonitoring() {
	anna := s.at("anna")
	s.write("storage.yaml", "retention: 90d\n")
	s.write("rules.yaml", `{groups: [{name: shop, rules: [{alert: GatewayRuns, expr: 'max_over_time(warren_up{device="gw"}[1d]) == 1'}]}]}`)
	s.write("receivers.yaml", `{smtp: {server: "127.0.0.1:25", from: warren@example.com},
receivers: [{name: desk, webhook: "http://`+storedWebhook+`"}, {name: boss, mail: [boss@example.com]}], routes: [{to: [desk]}]}`)
	s.do(7, "anna",
		"storage apply storage.yaml",
		"alerts notify apply receivers.yaml",
		"alerts rules apply rules.yaml",
		"alerts maintenance pc-2 --reason moving --for 1d",
		"report schedule monday health --to boss",
		"searches save kiosks tag:kiosk")

	until(s.t, timeout, "the webhook hears of the alert", func() bool { return s.receiver.states() != "" })
	anna.must("alerts", "ack", read[[]struct{ ID string }](anna, "alerts")[0].ID, "--reason", "we know")
	s.do(9, "anna", "alerts thresholds set GatewayRuns off --on pc-2", "report branding --name Nordlicht")
}

func (s *storedMesh) addJobs() {
	s.write("greet.sh", "#!/bin/sh\necho hello from $WARREN_DEVICE\n")
	s.do(7, "anna",
		"script add greet.sh",
		"job create gw --name once --library greet --yes",
		"job show once --wait",
		"job create gw --name leap --every 0+2+29+2+* --library greet --yes",
		"job create pc-2 --name mistake --every 0+2+29+2+* --yes -- true",
		"job cancel mistake --yes",
		"job create true --name large --yes -- true")
	s.do(7, "hq", "job approve large --yes")
}

func (s *storedMesh) addSources() {
	anna := s.at("anna")
	s.write("token", serviceToken+"\n")
	s.write("url", "http://"+storedService+"/hook\n")
	s.write("mine.yaml", anna.must("sources", "profiles", "show", read[[]struct{ Name string }](anna, "sources", "profiles")[0].Name))
	s.do(9, "anna",
		"sources add http vault http://"+storedService+"/private --every 1s --poller gw --secret-file token",
		"sources profiles add mine.yaml",
		"alerts notify add webhook sealed --secret-file url")
	s.service.isPolled("/private", 1, timeout, "as the source vault")

	broker := mqtttest.Start(s.t)
	sensors, err := simulated.New(broker.Client(s.t), 2)
	s.check(err)
	var reporting sync.WaitGroup
	s.t.Cleanup(reporting.Wait)
	reporting.Go(func() { sensors.Run(s.t.Context(), time.Second/2) })
	anna.must(append([]string{"sources", "add", "mqtt", "plant", broker.URL(), "--every", "1s", "--site", "Paris"}, simulated.Flags()...)...)
	anna.sees(`warren_sensor_value{name="interval"} == 30`, "s00001.plant", "s00002.plant")
	s.do(9, "anna", "sensors set s00002.plant interval=60 --yes")
	anna.sees(`warren_sensor_value{name="interval"} == 60`, "s00002.plant")
}

func (s *storedMesh) addRegister() {
	s.do(9, "anna",
		"register set vendors --customer - name=Example+Telecom",
		"register set people --customer acme name=Zofia+Müller email=zofia@acme.example",
		"register set contracts --customer acme name=Fibre vendor=Example+Telecom cost=EUR+189 start=2020-08-01 Room=12",
		"register set contracts --customer acme name=Copper",
		"register set components --customer acme gw kind=server holder=Zofia+Müller contract=Fibre",
		"register set contracts Fibre contact=Carl",
		"register remove contracts Copper --yes",
		"assess answer gw critical=yes",
		"loans request zofia@acme.example --note in+May")
}

func (s *storedMesh) addProviderWork() {
	s.write("safe", "open sesame")
	s.write("saved", "what gw has saved\n")
	s.write("warren.deb", string(updatetest.Deb("1.2.0", "amd64", "program")))
	s.check(os.Mkdir("programs", 0o700))
	s.write("programs/restic-linux-amd64", "#!/bin/sh\nexec /run/restic \"$@\"\n")

	s.do(13, "anna",
		"technicians grant ben --on customer:acme --manage --yes",
		"secrets add safe --customer acme --reader anna,ben --secret-file safe",
		"update --publish -- warren.deb")
	s.OpenLink = read[struct{ Link string }](s.at("anna"), "invite", "--no-approval", "--expires", "30d").Link
	s.Ticket = read[struct{ ID string }](s.at("gw"), "tickets", "ask", "The printer jams", "Since today.").ID
	s.do(13, "ben",
		"tickets answer "+s.Ticket+" We+are+coming.",
		"tickets note "+s.Ticket+" The+roller+is+worn.",
		"secrets open safe",
		"shell gw -- echo recorded",
		"alerts thresholds set SensorHigh:temperature 97 --on customer:acme",
		"alerts notify add mail acme-it it@acme.example --customer acme")
	s.do(13, "anna",
		"snapshots stores add main --on ben --dir "+storedFolder+"/store",
		"snapshots plans add files gw --store main --path "+storedFolder+"/saved --every 0+2+29+2+*",
		"snapshots take gw",
		"crisis start --reason flood --until 48h --yes")
}

func (s *storedMesh) addAutomation() {
	const cve = "CVE-2030-0001"
	s.write("debian.zip", string(fakefeed.Zip(time.Unix(storedSeconds, 0).Add(-oneDay), fakefeed.Debian12(cve, "glibc", "99"))))
	s.do(18, "anna",
		"technicians grant bot --on customer:acme --monitor read --yes",
		"searches save unmatched tag:unmatched --alert info",
		"patches feeds set --fetch=false --mirror http://"+storedService,
		"patches feeds import debian.zip",
		"patches accept "+cve+" --on gw --until 9d --reason it+is+isolated")

	bot := serviceAccount{s.at("bot"), "http://" + storedAPI, s.Token}
	agree(s.t, s.at("hq"), bot.daemon)
	s.at("anna").must("reject", "--request", bot.propose("gw", "false").ID, "--reason", "not now")
	s.Proposal = bot.propose("gw", "echo", "it was approved")
	s.do(18, "hq", "technicians replace-recovery-key new-recovery.txt --recovery-key hq/recovery.txt --yes")
}
