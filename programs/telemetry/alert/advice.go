package alert

import (
	"maps"
	"slices"
	"strings"
)

// advice says what to do about a polled device that counts as down although its poller got some
// answer. The default rule's advice, to check the power and the network, would be misleading there.
type advice struct {
	// code goes into the annotation "advice". The console and the German messages use it to
	// translate the advice.
	code string
	// reasonPrefixes selects the poller's reasons for a failed poll to which the advice applies.
	reasonPrefixes []string
	action         string
}

// adviceFor returns the advice for the reason of a failed poll. ok is false if the device may
// indeed be off, or cut off from its poller.
func adviceFor(reason string) (_ advice, ok bool) {
	hasAnyPrefix := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(b string) bool { return strings.HasPrefix(reason, b) })
	}
	if reason == "" || hasAnyPrefix("timeout", "unreachable") {
		return advice{}, false
	}

	const status = "wrong status: the server answers "
	for _, a := range []advice{{
		code:           "credentials",
		reasonPrefixes: []string{"login refused", "authentication failed", "decryption failed", "access denied", status + "401", status + "403"},
		action:         "It answers, but refuses the login. Check the credentials of its source",
	}, {
		code:           "service",
		reasonPrefixes: []string{"wrong status", "wrong text", "wrong answer"},
		action:         "It answers, but not as it should. Read the log of its service",
	}, {
		code:           "port",
		reasonPrefixes: []string{"connection refused", "connection closed"},
		action:         "Check that its service runs and uses that port, and that no firewall rejects the poller",
	}, {
		code:           "name",
		reasonPrefixes: []string{"name not found", "name not resolved"},
		action:         "Check the name in its source, and the DNS server of its poller",
	}, {
		code:           "certificate",
		reasonPrefixes: []string{"the certificate"},
		action:         "It answers, but its certificate is not accepted. Renew the certificate or correct the source",
	}} {
		if hasAnyPrefix(a.reasonPrefixes...) {
			return a, true
		}
	}
	return advice{code: "other", action: "Remove the cause that the alert names"}, true
}

// adviseOnBtrfs replaces the advice of ArrayDegraded for a btrfs array, since the default rule
// names the tools of md and ZFS. The rule itself must stay as it was released, or the copies in
// people's rule files would stop counting as default rules.
func (in *instance) adviseOnBtrfs() {
	if in.DefaultRule && in.Rule == "ArrayDegraded" && strings.HasPrefix(in.Thing, "btrfs ") {
		in.Annotations = maps.Clone(in.Annotations)
		in.Annotations["action"] = "Check the backup, then find the failed disk with btrfs filesystem show and btrfs device stats."
	}
}
