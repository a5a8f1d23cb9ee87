package winfacts

import (
	"fmt"
	"strings"
	"testing"
)

func TestLogonsBecomeAttempts(t *testing.T) {
	const ann = "TargetUserSid=S-1-5-21-1-2-3-1001 TargetUserName=ann "
	for _, c := range []struct {
		id           int
		fields, want string
	}{
		{LoggedOn, ann + "LogonType=2 IpAddress=127.0.0.1 TargetLinkedLogonId=0x0 ElevatedToken=%%1843", "ann, invalid IP, console"},
		{LoggedOn, ann + "LogonType=10 IpAddress=192.0.2.7 TargetLinkedLogonId=0x5 ElevatedToken=%%1843", "ann, 192.0.2.7, remote desktop, admin"},
		{LoggedOn, ann + "LogonType=10 IpAddress=192.0.2.7 TargetLinkedLogonId=0x4 ElevatedToken=%%1842", ""},
		{LoggedOn, ann + "LogonType=10 IpAddress=192.0.2.7 TargetLinkedLogonId=0x0 ElevatedToken=%%1842", "ann, 192.0.2.7, remote desktop, admin"},
		{LoggedOn, ann + "LogonType=7 IpAddress=192.0.2.7", "ann, 192.0.2.7, remote desktop"},
		{LoggedOn, ann + "LogonType=7 IpAddress=-", ""},
		{LoggedOn, ann + "LogonType=3 IpAddress=192.0.2.7 ElevatedToken=%%1842", "ann, 192.0.2.7, network, routine"},
		{LoggedOn, ann + "LogonType=5", ""},
		{LoggedOn, "TargetUserSid=S-1-5-90-0-1 TargetUserName=DWM-1 LogonType=2", ""},
		{LoggedOn, "TargetUserSid=S-1-5-21-1-2-3-1105 TargetUserName=DESK$ LogonType=3", ""},
		{LogonFailed, "TargetUserName=ann LogonType=3 IpAddress=192.0.2.7 SubStatus=0xc000006a", "ann, 192.0.2.7, network, failed, routine"},
		{LogonFailed, "TargetUserName=hunter2 LogonType=2 IpAddress=- SubStatus=0xC0000064", ", invalid IP, console, failed"},
	} {
		var data strings.Builder
		for field := range strings.FieldsSeq(c.fields) {
			name, value, _ := strings.Cut(field, "=")
			fmt.Fprintf(&data, "<Data Name='%s'>%s</Data>", name, value)
		}
		e, err := ParseEvent(fmt.Sprintf("<Event><System><EventID>%d</EventID></System><EventData>%s</EventData></Event>", c.id, data.String()))
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		if a, ok := e.Attempt(); ok {
			got = []string{a.User, a.Origin.String(), a.Method}
			for i, holds := range []bool{a.Failed, a.Admin, a.Routine} {
				if holds {
					got = append(got, []string{"failed", "admin", "routine"}[i])
				}
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%d %s: got %q, want %q", c.id, c.fields, got, c.want)
		}
	}
}
