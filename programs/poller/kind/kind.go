package kind

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
)

// Kind is one kind of source, such as "snmp" or "mqtt". The embedded message describes the kind's
// target, options and actions, and the other fields tell the scheduler how to poll it.
type Kind struct {
	*agentlessv1.Kind
	// Class is the class of a device that does not report a more specific one.
	Class string
	// Timeout bounds one poll, unless the option "timeout" says otherwise. It is shortened to fit
	// the interval, unless MayOverrun is set.
	Timeout time.Duration
	// MayOverrun lets a poll outlast the interval, which delays the next poll. A kind that sets it
	// must give up on a silent device by itself.
	MayOverrun bool
	// Hosts returns further hosts that the source's Dialer may connect to. A kind needs it if its
	// target is not a host name: the target of an AWS source, for example, is a region. Other kinds
	// leave it nil.
	Hosts func(Source) ([]string, error)
	// Open prepares to poll a source that source.Check has accepted. It does no I/O.
	Open func(Source) (Prober, error)
}

// Prober polls one source. Only one goroutine calls it at a time. It may keep state for the next
// poll, such as counters, but only a Listener keeps a connection open between polls.
type Prober interface {
	// Poll fills in r, and returns soon after ctx ends. An error tells people why the device is
	// offline, and never contains the secret. The content of r is reported even after an error.
	Poll(ctx context.Context, r *Reading) error
}

// Actor is implemented by the Prober of a kind that has actions.
type Actor interface {
	// Act carries out one of the kind's actions, and returns a sentence that says what was done.
	Act(ctx context.Context, action string) (string, error)
}

// ErrUnable marks a poll that fails through the poller's own fault, such as a missing privilege. If
// Poll's error wraps it, the device's state is unknown instead of offline.
var ErrUnable = errors.New("the poller cannot poll it")

// Source is a source's definition, together with everything that a kind needs to poll it.
type Source struct {
	*agentlessv1.Source
	Target source.Target
	Secret []byte
	Dialer *Dialer
	// Profiles are the users' own SNMP profiles.
	Profiles []*agentlessv1.Profile
	// Devices holds the source's device set: the many devices that one source reports on, such as
	// the sensors behind a broker. It is nil if a source of this kind is itself a single device.
	Devices *Devices

	kind *agentlessv1.Kind
}

// Source validates a task, and returns the Source that Open takes.
func (k Kind) Source(task *agentlessv1.Task, profiles []*agentlessv1.Profile) (Source, error) {
	if err := source.Check(k.Kind, task.GetSource()); err != nil {
		return Source{}, err
	}

	target, err := source.ParseTarget(k.Kind, task.GetSource().GetTarget())
	s := Source{Source: task.GetSource(), Target: target, Secret: task.GetSecret(), Dialer: &Dialer{target: target}, Profiles: profiles, kind: k.Kind}
	// The kind's field Many says that each of its sources reports on a set of devices.
	if k.GetMany() {
		s.Devices = newDevices(s.GetId(), source.MaxDevices(k.Kind, s.Source))
	}
	// The dialer refuses hosts outside the target, so tell it which others the kind needs. If the
	// target could not be parsed, skip this and return that error.
	if err == nil && k.Hosts != nil {
		s.Dialer.extraHosts, err = k.Hosts(s)
	}
	return s, err
}

// Option returns the value of an option, or its default.
func (s Source) Option(name string) string { return source.OptionValue(s.kind, s.Source, name) }

// List returns the values of an option that can be given several times.
func (s Source) List(name string) []string {
	return strings.FieldsFunc(s.Option(name), func(r rune) bool { return r == '\n' })
}

// Flag reports whether a flag is set.
func (s Source) Flag(name string) bool { return s.Option(name) != "" }

// Number returns the value of a numeric option, or 0 if it has none.
func (s Source) Number(name string) int {
	n, _ := strconv.Atoi(s.Option(name)) // source.Check has validated it
	return n
}
