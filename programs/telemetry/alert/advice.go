package alert

import (
	"maps"
	"slices"
	"strings"
)

// advice is what to do about a polled device that is down although something has answered.
// The advice of the default rule, to check the power and the network, would mislead there.
type advice struct {
	// code goes into the annotation "advice", by which the console and German messages translate it.
	code string
	// reasons are beginnings of the reason that the poller gives.
	reasons []string
	action  string
}

// adviceFor returns the advice for the reason of a failed poll. ok is false if the device may
// indeed be off, or cut off from its poller.
func adviceFor(reason string) (_ advice, ok bool) {
	beginsWithOneOf := func(beginnings ...string) bool {
		return slices.ContainsFunc(beginnings, func(b string) bool { return strings.HasPrefix(reason, b) })
	}
	if reason == "" || beginsWithOneOf("timeout", "unreachable") {
		return advice{}, false
	}
	const status = "wrong status: the server answers "
	for _, a := range []advice{{
		code:    "credentials",
		reasons: []string{"login refused", "authentication failed", "decryption failed", "access denied", status + "401", status + "403"},
		action:  "It answers, but refuses the login. Check the credentials of its source",
	}, {
		code:    "service",
		reasons: []string{"wrong status", "wrong text", "wrong answer"},
		action:  "It answers, but not as it should. Read the log of its service",
	}, {
		code:    "port",
		reasons: []string{"connection refused", "connection closed"},
		action:  "Check that its service runs and uses that port, and that no firewall rejects the poller",
	}, {
		code:    "name",
		reasons: []string{"name not found", "name not resolved"},
		action:  "Check the name in its source, and the DNS server of its poller",
	}, {
		code:    "certificate",
		reasons: []string{"the certificate"},
		action:  "It answers, but its certificate is not accepted. Renew the certificate or correct the source",
	}} {
		if beginsWithOneOf(a.reasons...) {
			return a, true
		}
	}
	return advice{code: "other", action: "Remove the cause that the alert names"}, true
}

// adviseOnBtrfs replaces the advice of the default rule, which names the tools of md and ZFS. The
// rule itself has to stay as released, or the copies in people's files would count as their own.
func (in *instance) adviseOnBtrfs() {
	if in.DefaultRule && in.Rule == "ArrayDegraded" && strings.HasPrefix(in.Thing, "btrfs ") {
		in.Annotations = maps.Clone(in.Annotations)
		in.Annotations["action"] = "Check the backup, then find the failed disk with btrfs filesystem show and btrfs device stats."
	}
}
