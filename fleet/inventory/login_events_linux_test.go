package inventory

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

const (
	annLogsIn  = "Accepted password for ann from 192.0.2.7 port 4000 ssh2"
	annsEvent  = "ann logged in from 192.0.2.7 (ssh password)"
	rootLogsIn = "Accepted publickey for root from 198.51.100.1 port 4000 ssh2: ED25519 SHA256:x"
	annFails   = "Failed password for ann from 192.0.2.7 port 4000 ssh2"
)

func (f *fakeMachine) appendTo(name, text string) {
	before, _ := os.ReadFile(f.fullPath(name))
	f.write(name, string(before)+text)
}

// logged is a message of a certain process.
type logged struct {
	pid  int
	text string
}

// withJournal returns a function that logs messages to a fake of journalctl, which notes each call
// for events.
func (f *fakeMachine) withJournal() (log func(messages ...any)) {
	const file = "/var/log/journal/1/system.journal"
	f.write("/run/systemd/journal/socket", "")
	f.write(file, "")
	f.programs["journalctl"] = `case "$*" in *--since=*) ;; *) echo "$*" >>calls;; esac
		from=1
		for arg; do case $arg in --cursor=*) from=${arg#*=};; esac; done
		tail -n "+$from" .` + file
	entries := 0
	return func(messages ...any) {
		var text []byte
		for _, message := range messages {
			entries++
			entry := map[string]any{"__CURSOR": fmt.Sprint(entries), "__REALTIME_TIMESTAMP": fmt.Sprint(f.now.UnixMicro()), "MESSAGE": message}
			if m, ok := message.(logged); ok {
				entry["_PID"] = fmt.Sprint(m.pid)
				entry["MESSAGE"] = m.text
			}
			line, _ := json.Marshal(entry)
			text = append(append(text, line...), '\n')
		}
		f.appendTo(file, string(text))
	}
}

func (f *fakeMachine) authLine(message string) string {
	return f.now.Format(time.Stamp) + " web sshd[7]: " + message + "\n"
}

func TestLoginsOfTheJournalAreEventsOnce(t *testing.T) {
	f := newFakeMachine(t)
	incidents := make(chan struct{}, 1)
	f.cfg.Incidents = incidents
	log := f.withJournal()
	log(rootLogsIn, annLogsIn)
	f.start()
	f.expect()

	log(annLogsIn, rootLogsIn, "Invalid user x\n"+rootLogsIn, []int{1, 2})
	f.after(time.Minute)
	f.expect(annsEvent, "root logged in from 198.51.100.1 (ssh publickey)")
	equal(t, len(incidents), 0)

	log(strings.Replace(rootLogsIn, "198.51", "198.52", 1))
	f.start()
	f.expect("root logged in from 198.52.100.1 (ssh publickey), for the first time from that network")
	var e fleetv1.Event
	f.newest(fleet.Events, &e)
	equal(t, []string{e.GetKind(), e.GetSubject(), e.GetOrigin(), e.GetMethod()}, []string{fleet.LoginNewNetwork, "root", "198.52.100.1", "ssh publickey"})
	equal(t, len(incidents), 1)

	f.start()
	f.expect()
	f.expectSeries(series.LoginNewNetwork, things{"root@198.52.100.0/24": 1})
	f.after(recentPeriod)
	f.expectSeries(series.LoginNewNetwork, nil)
}

func TestTheJournalIsAskedOnlyAfterAChangeAndOnlyForRootsEntries(t *testing.T) {
	f := newFakeMachine(t)
	log := f.withJournal()
	f.start()
	for range 30 {
		f.after(checkInterval)
	}
	equal(t, strings.Count(f.readText("calls"), " _UID=0 "), 1)

	for range 30 {
		log("a message of another kind")
		f.after(checkInterval)
	}
	equal(t, strings.Count(f.readText("calls"), " _UID=0 "), 11)
}

func TestAnOldJournalctlIsAskedWithoutTheNewerOption(t *testing.T) {
	f := newFakeMachine(t)
	log := f.withJournal()
	f.programs["journalctl"] = `case "$*" in *--output-fields*) echo "unrecognized option '--output-fields=MESSAGE'" >&2; exit 1;; esac; ` + f.programs["journalctl"]
	f.start()
	log(annLogsIn)
	f.after(time.Minute)
	f.expect(annsEvent)
}

func TestTheFirstInventoryAfterAnUpgradeAlertsOfNoChange(t *testing.T) {
	f := newFakeMachine(t)
	f.write("state/"+stateFile, `{"readings":{},"facts":{"admin":{"root":""},"account":{"root":"/bin/bash","ann":"/bin/bash"}}}`)
	f.write("/var/log/secure", strings.Repeat(f.authLine(annFails), 20)+f.authLine(annLogsIn)+f.authLine(rootLogsIn))
	f.write("/root/.ssh/authorized_keys", keyLine(1, "old"))
	f.start()
	f.after(time.Hour)
	f.expect()
	equal(t, f.c.state.Incidents, nil)
}

func TestALogFileIsFollowedThroughItsRotation(t *testing.T) {
	for name, rotated := range map[string]string{"/var/log/auth.log": ".1", "/var/log/secure": "-20270104"} {
		f := newFakeMachine(t)
		f.write(name, f.authLine(rootLogsIn))
		f.start()

		line := f.authLine(annLogsIn)
		f.appendTo(name, strings.Repeat("x", 16<<10)+line+line[:50])
		f.after(time.Minute)
		f.expect()
		f.appendTo(name, line[50:])
		f.after(time.Minute)
		f.expect(annsEvent)

		f.appendTo(name, strings.Repeat(f.authLine(annFails), 10))
		check(t, os.Rename(f.fullPath(name), f.fullPath(name+rotated)))
		f.write(name, "")
		f.after(time.Minute)
		f.appendTo(name, f.authLine(annLogsIn))
		f.after(time.Minute)
		f.expect("10 logins failed, the last as ann from 192.0.2.7 (ssh password)", annsEvent+", after 10 failures")
		f.expectSeries(series.LoginAfterFailures, things{"ann@192.0.2.7": 1})
	}
}

func TestAFloodInALogFileMakesOneEventAndKeepsNoName(t *testing.T) {
	f := newFakeMachine(t)
	f.write("/var/log/auth.log", "")
	f.start()
	f.write("/var/log/auth.log", strings.Repeat(f.authLine("Invalid user hunter2 from 203.0.113.9 port 4000"), 100_000))
	f.after(time.Minute)
	f.expect("100000 logins failed, the last as an unknown user from 203.0.113.9 (ssh)")
	equal(t, strings.Contains(f.readText("state/"+stateFile), "hunter2"), false)
}

func TestALogThatCannotBeReadIsNamed(t *testing.T) {
	f := newFakeMachine(t)
	f.start()
	equal(t, f.unread("login_events"), "unsupported: the node sees no journal, and neither /var/log/auth.log nor /var/log/secure")

	f.withJournal()(rootLogsIn)
	working := f.programs["journalctl"]
	f.programs["journalctl"] = "echo No journal files were opened due to insufficient permissions. >&2; exit 1"
	f.after(time.Minute)
	equal(t, f.unread("login_events"), "denied: journalctl needs root's rights")

	f.programs["journalctl"] = working
	f.after(time.Hour)
	equal(t, f.unread("login_events"), "")
	f.expect()
}

func TestAPrivateMachineReportsNoLogin(t *testing.T) {
	f := newFakeMachine(t)
	f.cfg.Private = true
	f.cfg.Sharing = func() fleetv1.Sharing { return fleetv1.Sharing_SHARING_ON }
	log := f.withJournal()
	f.start()
	log(rootLogsIn)
	f.after(time.Hour)
	f.c.Share(t.Context())
	f.expect()
	equal(t, f.hasFile("calls"), false)
}
