package aws

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"warren/fleet/series"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
)

func TestEveryStateOfAnInstance(t *testing.T) {
	f := newFake(t, instance("i-1", "running", ""))
	a := cloudtest.Open(t, Kind(), at(f.url))
	a.ExpectOnline()
	for state, want := range map[string]string{
		"pending": "unknown: it is starting", "running": "online", "shutting-down": "stopped", "terminated": "stopped", "stopping": "stopped", "stopped": "stopped",
		"melting": `offline: its state is "melting"`,
	} {
		f.say("DescribeInstances", reservations(instance("i-1", state, "")))
		a.ExpectOnline()
		a.ExpectState("i-1", want)
	}
}

func TestEveryStateOfAStatusCheck(t *testing.T) {
	f := newFake(t, instance("i-1", "running", ""))
	a := cloudtest.Open(t, Kind(), at(f.url))
	for _, check := range []string{"systemStatus", "instanceStatus", "attachedEbsStatus"} {
		for status, want := range map[string]string{
			"ok": "online", "not-applicable": "online", "initializing": "online", "impaired": "offline", "insufficient-data": "warning", "melting": "warning",
		} {
			f.say("DescribeInstanceStatus", fmt.Sprintf("<instanceStatusSet><item><instanceId>i-1</instanceId><%s><status>%s</status></%[1]s></item></instanceStatusSet>", check, status))
			a.ExpectOnline()
			m := a.ExpectState("i-1", strings.Replace(want, "warning", "online", 1))
			if strings.Contains(m.Problems, status) != (want == "warning") {
				t.Errorf("%s %s gives the problems %q", check, status, m.Problems)
			}
		}
	}
}

func TestOnlyThrottlingRepeatsACommand(t *testing.T) {
	f := newFake(t, instance("i-1", "running", ""))
	a := cloudtest.Open(t, Kind(), at(f.url))
	a.ExpectOnline()
	for n, code := range []string{"ServiceUnavailable", "Unavailable", "InternalError", "ServerInternal"} {
		f.answer("RebootInstances", func(url.Values) string {
			if f.calls["RebootInstances"] > n+1 {
				return ""
			}
			return "!" + code
		})
		a.ExpectFailure(a.Order("i-1", cloud.Reset), "may or may not")
	}
}

func TestAStopThatCanDestroySomethingNeedsForce(t *testing.T) {
	ofType := func(id, name string) string { return strings.Replace(instance(id, "running", ""), "t3.micro", name, 1) }
	f := newFake(t, instance("i-1", "running", "<tagSet><item><key>aws:autoscaling:groupName</key><value>web</value></item></tagSet>"),
		ofType("i-2", "i4i.large"), ofType("i-3", "m5d.large"), ofType("i-4", "t3.micro"), ofType("i-5", "m5.large"))
	f.say("DescribeInstanceTypes", "<instanceTypeSet><item><instanceType>t3.micro</instanceType><instanceStorageSupported>false</instanceStorageSupported></item>"+
		"<item><instanceType>i4i.large</instanceType><instanceStorageSupported>true</instanceStorageSupported></item></instanceTypeSet>")
	f.say("StopInstances", "!IncorrectInstanceState") // which shows that the stop was sent
	a := cloudtest.Open(t, Kind(), at(f.url))
	a.ExpectOnline()
	for id, risk := range map[string]string{"i-1": "Auto Scaling group web", "i-2": "erases its instance store", "i-3": "may have an instance store", "i-4": "", "i-5": ""} {
		if got := a.Machine(id).GetVm().GetStopRisk(); !strings.Contains(got, risk) || (got == "") != (risk == "") {
			t.Errorf("%s has the risk %q, want %q", id, got, risk)
		}
		words := []string{"--size=t3.large", "--stop=true"}
		if risk != "" {
			a.ExpectFailure(a.Order(id, cloud.Resize, words...), risk)
			words = append(words, "--force=true")
		}
		a.ExpectFailure(a.Order(id, cloud.Resize, words...), "IncorrectInstanceState")
	}
	if stops := f.count("StopInstances"); stops != 5 {
		t.Errorf("%d stops were sent", stops)
	}
}

func TestTheSumOfAPeriodThatIsNotOverDoesNotCount(t *testing.T) {
	f := newFake(t, instance("i-1", "running", ""))
	ago := func(d time.Duration) string { return time.Now().Add(-d).UTC().Format(time.RFC3339) }
	f.say("GetMetricData", "<GetMetricDataResult><MetricDataResults><member><Id>m1</Id><Timestamps><member>"+ago(4*time.Minute)+"</member><member>"+ago(9*time.Minute)+
		"</member></Timestamps><Values><member>60000</member><member>300000</member></Values></member></MetricDataResults></GetMetricDataResult>")
	a := cloudtest.Open(t, Kind(), at(f.url))
	a.ExpectOnline()
	if rate := a.Machine("i-1").Values[series.NetworkReceived]; rate != 1000 {
		t.Errorf("%v bytes a second", rate)
	}
}
