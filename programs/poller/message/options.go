package message

import (
	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
)

// The names of the source's options.
const (
	trapOption   = "trap-port"
	syslogOption = "syslog-port"
	alertOption  = "alert-on"
)

// WithTraps adds the options for traps and syslog to a kind, with the usual ports as defaults.
func WithTraps(k kind.Kind) kind.Kind {
	k.Options = append(k.Options, &agentlessv1.Option{Name: trapOption, Type: kind.NumberOption, Default: "162", Help: "the port on which pollers take its traps; 0 for none"})
	return addSyslogOptions(k, "514")
}

// WithSyslog adds the options for syslog to a kind, without a default port. The poller therefore
// receives syslog only for the sources that set a port.
func WithSyslog(k kind.Kind) kind.Kind { return addSyslogOptions(k, "") }

func addSyslogOptions(k kind.Kind, defaultPort string) kind.Kind {
	k.Options = append(k.Options,
		&agentlessv1.Option{Name: syslogOption, Type: kind.NumberOption, Default: defaultPort, Help: "the port on which pollers take its syslog, by UDP and TCP; 0 for none"},
		&agentlessv1.Option{Name: alertOption, Type: kind.RegexpOption, List: true, Help: "alert on a trap or syslog line that matches this regular expression"},
	)
	return k
}
