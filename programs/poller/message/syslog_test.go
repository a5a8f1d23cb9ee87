package message

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"

	"warren/mesh/identity"
)

// The makers' lines are written after the forms that they document, and are no recordings.
var lines = map[string]string{
	"<34>1 2003-10-11T22:14:15.003Z box su - ID47 - \ufeffit failed":                    "critical|su|su: it failed",
	`<165>1 - box app 7 - [timeQuality tzKnown="1"][a@1 b="\]"] text`:                   `info|app|app: text [a@1 b="\]"]`,
	"<11>1 2003-10-11T22:14:15+02:00 - - - - - bare":                                    "error||bare",
	"<12>Oct  1 22:14:15 box sshd[12]: refused\n":                                       "warning|sshd|sshd[12]: refused",
	"<187>45: *Mar  1 18:46:11.123 UTC: %LINK-3-UPDOWN: Interface Gi0/1, changed":       "error|LINK-3-UPDOWN|%LINK-3-UPDOWN: Interface Gi0/1, changed",
	"<189>45: sw-1: 000019: .Mar  1 2026 18:46:11: %SYS-5-CONFIG_I: Configured":         "info|SYS-5-CONFIG_I|%SYS-5-CONFIG_I: Configured",
	"<186>: 2026 Mar  1 18:46:11 CET: %PLATFORM-2-PS_FAIL: Power supply 1 failed":       "critical|PLATFORM-2-PS_FAIL|%PLATFORM-2-PS_FAIL: Power supply 1 failed",
	"<164>%ASA-4-106023: Deny tcp":                                                      "warning|ASA-4-106023|%ASA-4-106023: Deny tcp",
	"<166>2026-03-04T10:11:12.345Z esx1.lan Hostd: info hostd[20] [Originator@6876] up": "info|Hostd|Hostd: info hostd[20] [Originator@6876] up",
	"<182>2026-03-04T10:11:12Z esx1 vmkernel: cpu3:2097)NMP: failed":                    "info|vmkernel|vmkernel: cpu3:2097)NMP: failed",
	"<30>Jan  2 03:04:05 dnsmasq-dhcp[1]: DHCPACK(br-lan)":                              "info|dnsmasq-dhcp|dnsmasq-dhcp[1]: DHCPACK(br-lan)",
	"<4>Jan  2 03:04:05 OpenWrt kernel: [ 12.3] eth0: down\x00":                         "warning|kernel|kernel: [ 12.3] eth0: down",
	"<13>Jan  2 03:04:05 fan stopped":                                                   "info||fan stopped",
	"<13>1 fan has stopped in rack - 3":                                                 "info||1 fan has stopped in rack - 3",
	"no header at all":                                                                  "info||no header at all",
}

func TestSyslogIsKeptInEveryForm(t *testing.T) {
	for line, want := range lines {
		m := parseSyslog([]byte(line))
		if got := fmt.Sprintf("%s|%s|%s", m.severity, m.subject, m.text); got != want {
			t.Errorf("%q\n got %s\nwant %s", line, got, want)
		}
	}
}

func TestFrames(t *testing.T) {
	long := "<1>" + strings.Repeat("x", 3*maxLineBytes)
	stream := "<1>a\n\n6 <1>b\nc<1>d\x0012 apples\n" + long + "\n" + fmt.Sprint(len(long), " ", long) + "99 <1>cut"
	var got []string
	for frame := range readFrames(iotest.OneByteReader(strings.NewReader(stream))) {
		got = append(got, string(frame))
	}
	if diff := cmp.Diff([]string{"<1>a", "<1>b\nc", "<1>d", "12 apples", long[:maxLineBytes], long[:maxLineBytes], "<1>cut"}, got); diff != "" {
		t.Error(diff)
	}
}

func FuzzSyslog(f *testing.F) {
	for line := range lines {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, stream []byte) {
		var all tally
		for frame := range readFrames(bytes.NewReader(stream)) {
			all.addMessage(parseSyslog(frame), false, time.Time{})
		}
		for _, e := range all.events {
			if !identity.ValidText(strings.ReplaceAll(e.GetSubject()+e.GetSummary(), "\ufffd", ""), 512) {
				t.Errorf("not plain text: %v", e)
			}
		}
	})
}
