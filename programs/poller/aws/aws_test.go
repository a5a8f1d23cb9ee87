package aws

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

const (
	secretKey = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"
	file      = "[default]\naws_access_key_id = AKIDEXAMPLE\naws_secret_access_key = " + secretKey + "\naws_session_token = session/token+="
)

func at(endpoint string) kindtest.Device {
	return kindtest.Device{Target: "eu-west-1", Secret: file, Options: map[string]string{"endpoint": endpoint}}
}

// fake gives the answers that moto does not: faults, pages, and points that come late.
type fake struct {
	url string
	mu  sync.Mutex
	// answers are by action. Each gives what is inside the response, or "!CODE" for an error.
	answers map[string]func(url.Values) string
	calls   map[string]int
}

func newFake(t *testing.T, instances ...string) *fake {
	f := &fake{answers: map[string]func(url.Values) string{}, calls: map[string]int{}}
	f.say("DescribeInstances", reservations(instances...))
	f.say("DescribeInstanceStatus", "<instanceStatusSet/>")
	f.say("DescribeSecurityGroups", "<securityGroupInfo/>")
	f.say("GetMetricData", "<GetMetricDataResult/>")
	f.say("DescribeInstanceTypes", "<instanceTypeSet><item><instanceType>t3.micro</instanceType><hypervisor>nitro</hypervisor><instanceStorageSupported>false</instanceStorageSupported></item></instanceTypeSet>")
	f.url = cloudtest.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		action := r.FormValue("Action")
		f.calls[action]++
		inside := f.answers[action](r.Form)
		if code, failed := strings.CutPrefix(inside, "!"); failed {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, "<Response><Errors><Error><Code>%s</Code><Message>%s</Message></Error></Errors></Response>", code, r.Header.Get("X-Amz-Security-Token"))
		} else {
			fmt.Fprintf(w, "<%sResponse>%s</%[1]sResponse>", action, inside)
		}
	})
	return f
}

func (f *fake) answer(action string, by func(url.Values) string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.answers[action] = by
}

func (f *fake) say(action, inside string) {
	f.answer(action, func(url.Values) string { return inside })
}

func (f *fake) count(action string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls[action]
}

func instance(id, state, more string) string {
	return "<item><instanceId>" + id + "</instanceId><instanceType>t3.micro</instanceType><instanceState><name>" + state + "</name></instanceState>" + more + "</item>"
}

func reservations(instances ...string) string {
	return "<reservationSet><item><instancesSet>" + strings.Join(instances, "") + "</instancesSet></item></reservationSet>"
}

// The suite's targets are URLs, which this kind takes as its endpoint.
func TestContract(t *testing.T) {
	byURL := Kind()
	byURL.Kind, byURL.Hosts = proto.CloneOf(byURL.Kind), nil
	byURL.Target, byURL.Example = agentlessv1.TargetForm_TARGET_FORM_URL, "https://aws.example.com"
	byURL.Open = func(s kind.Source) (kind.Prober, error) {
		inRegion := at(s.GetTarget()).Source(t, Kind())
		inRegion.Dialer = s.Dialer
		return Kind().Open(inRegion)
	}
	kindtest.Run(t, byURL, kindtest.Device{Target: newFake(t, instance("i-1", "running", "")).url, Secret: file})
}

func TestBadReplies(t *testing.T) { cloudtest.CheckBadReplies(t, Kind(), at) }

// Nothing is dialled here.
func TestOnlyTheRegionsHostsOrTheEndpointMayBeDialled(t *testing.T) {
	for want, d := range map[string]kindtest.Device{
		"[ec2.eu-west-1.amazonaws.com monitoring.eu-west-1.amazonaws.com]":         {Target: "eu-west-1"},
		"[ec2.cn-north-1.amazonaws.com.cn monitoring.cn-north-1.amazonaws.com.cn]": {Target: "cn-north-1"},
		"[aws.example.com aws.example.com]":                                        at("https://aws.example.com:8443"),
	} {
		if hosts, err := Kind().Hosts(d.Source(t, Kind())); fmt.Sprint(hosts) != want {
			t.Errorf("%q, %v; want %s", hosts, err, want)
		}
	}
}

// botocore 1.43.107 gives this signature for the same request, which is not sent.
func TestTheSignatureIsThatOfBotocore(t *testing.T) {
	r, err := newRegion(kindtest.Device{Target: "eu-west-1", Secret: file}.Source(t, Kind()))
	if err != nil {
		t.Fatal(err)
	}
	req, err := r.ec2.newRequest(t.Context(), "CreateTags", url.Values{"Tag.1.Value": {"a b/ü"}}, time.Date(2026, 1, 2, 4, 4, 5, 0, time.FixedZone("CET", 3600)))
	const want = "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20260102/eu-west-1/ec2/aws4_request, SignedHeaders=host;x-amz-date;x-amz-security-token, " +
		"Signature=093d14a35e75b06e83fd41b79c4d28a9e88e731fd6aaf753b5d90170b7cae6e4"
	if err != nil || req.Header.Get("Authorization") != want {
		t.Errorf("%v, %v", req, err)
	}
}

func TestWhatIsAnOutage(t *testing.T) {
	because := func(code string) string { return "<stateReason><code>" + code + "</code></stateReason>" }
	f := newFake(t, instance("i-1", "stopped", because("Client.UserInitiatedShutdown")), instance("i-2", "stopping", because("Client.InstanceInitiatedShutdown")),
		instance("i-3", "stopped", because("Server.SpotInstanceShutdown")), instance("i-4", "running", because("Server.ScheduledStop")),
		instance("i-5", "running", ""), instance("i-6", "pending", ""), instance("i-7", "resting", ""))
	f.say("DescribeInstanceStatus", "<instanceStatusSet><item><instanceId>i-5</instanceId><systemStatus><status>impaired</status></systemStatus></item></instanceStatusSet>")
	a := cloudtest.Open(t, Kind(), at(f.url))
	for range 2 {
		a.ExpectOnline()
		for n, want := range []string{"stopped", "stopped", "offline: AWS has stopped it: Server.Spot", "online", "offline: its system status check fails", "unknown", `offline: its state is "resting"`} {
			a.ExpectState(fmt.Sprint("i-", n+1), want)
		}
		f.say("DescribeInstanceStatus", "!InternalError") // which is no recovery
	}
}

func TestPagesThrottlingAndExpiry(t *testing.T) {
	f, throttled := newFake(t), false
	f.answer("DescribeInstances", func(p url.Values) string {
		if p.Get("NextToken") == "" {
			return reservations(instance("i-1", "running", "")) + "<nextToken>a+/=</nextToken>"
		} else if !throttled {
			throttled = true
			return "!RequestLimitExceeded"
		}
		return map[string]string{"a+/=": reservations() + "<nextToken>b</nextToken>", "b": reservations(instance("i-2", "running", ""))}[p.Get("NextToken")]
	})
	a := cloudtest.Open(t, Kind(), at(f.url))
	a.ExpectOnline()
	for inside, want := range map[string]string{
		reservations() + "<nextToken>again</nextToken>": "in a circle",
		"":                       "malformed",
		"!RequestExpired":        "the credentials have expired",
		"!AuthFailure":           "does not accept the credentials",
		"!UnauthorizedOperation": "allow ec2:DescribeInstances",
		"!" + secretKey:          "with [secret]",
	} {
		f.say("DescribeInstances", inside)
		a.ExpectOffline(want)
		a.ExpectState("i-2", "online") // which the scheduler shows as unknown; it has not vanished
	}
	f.say("DescribeInstances", "!Odd")
	a.ExpectFailure(a.Order("i-1", cloud.Off), "with Odd ([secret])")
	f.say("DescribeInstances", "<reservationSet/>")
	a.ExpectOnline()
	a.ExpectState("i-2", "unknown: its provider no longer lists it")
}

func TestAPartThatIsDeniedIsSaidOnceAndLosesOnlyItself(t *testing.T) {
	group := "<groupSet><item><groupId>sg-1</groupId></item></groupSet>"
	f := newFake(t, instance("i-1", "running", group), instance("i-2", "running", group))
	for _, action := range []string{"DescribeInstanceStatus", "DescribeInstanceTypes", "DescribeSecurityGroups", "GetMetricData"} {
		f.say(action, "!AccessDenied")
	}
	a := cloudtest.Open(t, Kind(), at(f.url))
	for range 2 {
		r := a.ExpectOnline()
		if unread := cloudtest.Unread(r); strings.Count(unread, "access denied") != 4 || !strings.Contains(unread, "allow cloudwatch:GetMetricData") || kindtest.Values(r)[series.BilledCalls] != 0 {
			t.Errorf("the source says %q and has %v", unread, kindtest.Values(r))
		}
		if m := a.ExpectState("i-2", "online"); m.GetVm().GetOpenPortsKnown() || len(m.GetUnread()) > 0 || m.GetVm().GetSize() != "t3.micro" {
			t.Errorf("it is %v", m.Inventory)
		}
	}
	f.say("DescribeSecurityGroups", "<securityGroupInfo/>")
	a.ExpectOnline()
	if a.Machine("i-1").GetVm().GetOpenPortsKnown() || f.count("GetMetricData") != 1 {
		t.Errorf("a group that is not listed counts as closed, or CloudWatch was asked %d times", f.count("GetMetricData"))
	}
}

func TestLatePointsLeaveNoGapsAndAreCounted(t *testing.T) {
	f := newFake(t, instance("i-1", "running", ""), instance("i-2", "stopped", ""))
	began := time.Date(2026, 1, 2, 3, 0, 20, 0, time.UTC)
	now, last := began, began.Add(2*time.Hour)
	// Each five minutes have a point, which comes 10 minutes after their end. Bytes count the minutes since began.
	f.answer("GetMetricData", func(p url.Values) string {
		from, _ := time.Parse(time.RFC3339, p.Get("StartTime"))
		out := "<GetMetricDataResult><MetricDataResults>"
		for n := 1; p.Has(fmt.Sprintf("MetricDataQueries.member.%d.Id", n)); n++ {
			member := fmt.Sprintf("MetricDataQueries.member.%d.", n)
			times := ""
			values := ""
			for at := began.Truncate(metricPeriod).Add(-time.Hour); !at.Add(15*time.Minute).After(now) && at.Before(last); at = at.Add(metricPeriod) {
				value := map[string]float64{"CPUUtilization Average": 40, "EBSReadBytes Sum": 300 * (at.Sub(began).Round(time.Minute).Minutes() + 100)}
				if v, has := value[p.Get(member+"MetricStat.Metric.MetricName")+" "+p.Get(member+"MetricStat.Stat")]; has && !at.Before(from) {
					times, values = "<member>"+at.Format(time.RFC3339)+"</member>"+times, fmt.Sprint("<member>", v, "</member>", values)
				}
			}
			out += "<member><Id>" + p.Get(member+"Id") + "</Id><Timestamps>" + times + "</Timestamps><Values>" + values + "</Values></member>"
		}
		return out + "</MetricDataResults></GetMetricDataResult>"
	})
	k := Kind()
	k.Open = func(s kind.Source) (kind.Prober, error) {
		r, err := newRegion(s)
		r.cloudWatch.now = func() time.Time { return now }
		return cloud.New(s, r), err
	}
	a := cloudtest.Open(t, k, at(f.url))
	for minute := range 180 {
		f.mu.Lock()
		now = began.Add(time.Duration(minute) * time.Minute)
		f.mu.Unlock()
		billed, values := kindtest.Values(a.ExpectOnline())[series.BilledCalls], a.Machine("i-1").Values
		switch {
		case minute < 140 && (values[series.CPUUsed] != 0.4 || values[series.DiskRead] != float64(100+minute/5*5-15)):
			t.Fatalf("minute %d has %v", minute, values)
		case minute >= 150 && len(values) != 2: // its power and its exposed ports
			t.Fatalf("minute %d still has %v", minute, values)
		case billed != float64(5*min(minute/5+1, 12)):
			t.Fatalf("minute %d has %v billed metrics", minute, billed)
		}
	}
	without := at(f.url)
	without.Options["no-cloudwatch"] = "true"
	if billed, has := kindtest.Values(cloudtest.Open(t, Kind(), without).ExpectOnline())[series.BilledCalls]; billed != 0 || !has || f.count("GetMetricData") != 36 {
		t.Errorf("%v billed metrics without CloudWatch, and %d calls", billed, f.count("GetMetricData"))
	}
}

func TestManyInstancesAreAskedAboutInBatches(t *testing.T) {
	var all []string
	for n := range 150 {
		all = append(all, instance(fmt.Sprint("i-", n), "running", "<monitoring><state>enabled</state></monitoring>"))
	}
	f := newFake(t, all...)
	f.answer("GetMetricData", func(p url.Values) string {
		switch {
		case p.Has("MetricDataQueries.member.501.Id") || p.Get("MetricDataQueries.member.2.MetricStat.Stat") != "Average":
			return "!ValidationError"
		case !p.Has("NextToken"):
			return "<GetMetricDataResult><NextToken>more</NextToken></GetMetricDataResult>"
		}
		return "<GetMetricDataResult><MetricDataResults><member><Id>m1</Id><Timestamps><member>" + p.Get("EndTime") +
			"</member></Timestamps><Values><member>6000</member></Values></member></MetricDataResults></GetMetricDataResult>"
	})
	a := cloudtest.Open(t, Kind(), at(f.url))
	if unread := cloudtest.Unread(a.ExpectOnline()); unread != "" || a.Machine("i-100").Values[series.NetworkReceived] != 100 || f.count("GetMetricData") != 4 {
		t.Errorf("%q, %v after %d calls", unread, a.Machine("i-100").Values, f.count("GetMetricData"))
	}
}
