package snmp

import (
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
)

// defaultTimeout bounds a whole poll. The client waits a tenth of it, three seconds, for each
// reply.
const defaultTimeout = 30 * time.Second

// Kind describes the kind "snmp".
func Kind() kind.Kind {
	username := kind.Username()
	username.Help = "the user to log in as, which chooses SNMPv3"
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "snmp", Help: "A switch, printer, UPS, NAS or other device with an SNMP agent.",
			Target: agentlessv1.TargetForm_TARGET_FORM_HOST_PORT, Port: 161, Example: "10.1.0.2",
			Secret: `the community ("public" without one), or for SNMPv3 the password and, on a second line, the privacy password if it differs`,
			Options: []*agentlessv1.Option{
				username,
				{
					// BindsSecret means that the option decides who gets to see the secret, so
					// changing the option requires giving the secret again.
					Name: "auth", Type: kind.TextOption, Help: "the authentication protocol of SNMPv3", BindsSecret: true,
					Default: "sha", Choices: []string{"none", "md5", "sha", "sha224", "sha256", "sha384", "sha512"},
				},
				{
					Name: "privacy", Type: kind.TextOption, Help: "the privacy protocol of SNMPv3; those that end in c are Cisco's", BindsSecret: true,
					Default: "aes", Choices: []string{"none", "des", "aes", "aes192", "aes256", "aes192c", "aes256c"},
				},
				{Name: "context", Type: kind.TextOption, Help: "the context name of SNMPv3", Pattern: `[ -~]{1,32}`, Form: "a name of at most 32 ASCII characters"},
				{Name: "v1", Type: kind.FlagOption, Help: "use SNMPv1, for an old device that does not answer v2c"},
				{Name: "multihomed", Type: kind.FlagOption, Help: "accept replies from any address, for a router that answers from another one"},
				{Name: "uplink", Type: kind.TextOption, List: true, Help: "the name of a port that counts as an uplink"},
				kind.Timeout(),
			},
		},
		Class: "other", Timeout: defaultTimeout, MayOverrun: true, Open: newProber,
	}
}
