package alert

import (
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

func TestAdviceFitsTheReasonOfAFailedPoll(t *testing.T) {
	const ofTheRule = "Check its power"
	annotations := func(class, reason string, isDefault bool) map[string]string {
		device := &fleetv1.Machine{Name: "shop", Polled: &fleetv1.PolledDevice{Record: &fleetv1.AgentlessRecord{Class: class, Reason: reason}}}
		in := &instance{Rule: rule.DeviceDown, DefaultRule: isDefault, Annotations: map[string]string{"action": ofTheRule}}
		return polledAnnotations(device, in, true, "")
	}
	for reason, want := range map[string]string{
		"wrong status: the server answers 503 Service Unavailable":                           "service",
		"wrong status: the server answers 401 Unauthorized; check --username and the secret": "credentials",
		"authentication failed: wrong user name, password or --auth protocol":                "credentials",
		"connection refused: nothing listens at shop:443":                                    "port",
		"name not found: the poller's DNS server does not know shop":                         "name",
		"the certificate expired on 2026-01-01; renew it":                                    "certificate",
		"shop:443 does not speak TLS":                                                        "other",
		"timeout: shop:443 has not answered in time":                                         "",
		"unreachable: shop is switched off, or the poller has no route to it":                "",
		"": "",
	} {
		got := annotations("service", reason, true)
		if got["advice"] != want || (got["action"] == ofTheRule) != (want == "") {
			t.Errorf("%q: %v", reason, got)
		}
		if want != "" && !strings.HasSuffix(got["action"], ", then: warren sources test shop") {
			t.Errorf("%q: %q", reason, got["action"])
		}
	}
	if got := annotations("service", "wrong text: the body does not contain that", false); got["action"] != ofTheRule {
		t.Errorf("the advice of somebody's own rule became %q", got["action"])
	}
	if got := annotations(series.VMClass, "it is stopped", true); !strings.Contains(got["action"], "warren wake shop") || got["advice"] != "" {
		t.Errorf("a virtual machine: %v", got)
	}
}

func TestADegradedArrayNamesItsOwnTool(t *testing.T) {
	for array, tool := range map[string]string{"md0": "mdadm", "btrfs 1a2b3c4d data": "btrfs device stats"} {
		story(t, func(t *testing.T, c *controller) {
			c.says(of(series.ArrayDegraded, array, 1))
			c.pass(minute, "firing: Array "+array+" of web is degraded")
			if got := c.only().Action; !strings.Contains(got, tool) {
				t.Errorf("the advice for %s is %q", array, got)
			}
		})
	}
}
