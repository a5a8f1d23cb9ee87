package policy

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/mesh/identity/osuser"
)

// Limits of a policy's text. A policy of 1,000 grants is about 150 KiB.
const (
	MaxText   = 256 << 10 // bytes
	MaxGrants = 1000
	MaxTests  = 1000
	maxDepth  = 16
)

// Policy is a parsed policy text, which says who may do what in the mesh. Anything that no grant
// allows is denied. Each embedded Place is a line and column in the text. It must not be modified.
type Policy struct {
	// Groups and Tags are in the order of the text.
	Groups []Group
	Tags   []Tag
	Grants []Grant
	Tests  []Test
	// Customers are in the order of the text.
	Customers []Customer

	hasBoundaries bool           // "customers" is present, which separates customers from each other
	declaresTags  bool           // "tags" is present
	recording     bool           // some grant has "record"
	hasNotice     bool           // some grant has "notice"
	monitoring    bool           // some grant has "monitor"
	byCode        map[string]int // indexes in Customers
}

// Group is a set of technicians under one name, written without "group:".
type Group struct {
	Name    string
	Members []Member
	Place
}

// Member is a technician's name in a group.
type Member struct {
	Name string
	Place
}

// Tag is a declared tag, written without "tag:".
type Tag struct {
	Name, Description string
	Place
}

// Grant gives the sources in Src rights on the destinations in Dst. It has at least one of Verbs,
// IP, Register and Monitor.
type Grant struct {
	Src, Dst []Selector
	// Verbs lists what technicians in Src may do on machines in Dst, and Users as which OS users.
	Verbs []Verb
	Users []string
	// Consent means that the person at the machine is asked before each View or Control session.
	Consent bool
	// NoticeOptional lets View and Control go on while the person at the machine sees no notice.
	NoticeOptional bool
	// Clipboard has the directions in which the clipboard is shared during Control.
	Clipboard Clipboard
	// Block lets Control block the keyboard and mouse of a managed machine.
	Block bool
	// Record says whether Shell, View and Control sessions are recorded.
	Record Record
	// IP lists the packets that machines in Src may send to machines in Dst. It also limits Forward
	// to its ports.
	IP []Ports
	// Register is the access of technicians in Src to the inventory rows of the customers in Dst.
	Register Access
	// Monitor is their access to those customers' monitoring; see MonitorRights.
	Monitor Access
	// Within makes the grant apply to each of these customers separately, with both source and
	// destination inside the customer.
	Within Within
	// Across lets the grant's packets pass between customers.
	Across bool
	// Period is when the grant is active.
	Period
	Place
}

// Test is an expectation about one source: for Verb and User, or for IP.
type Test struct {
	Src  Selector
	Verb Verb
	// User is the OS user. If it is empty, the technician's own name is used, as sessions do by
	// default.
	User string
	IP   Ports
	// Allow and Deny are destinations: every pair must be allowed, or denied.
	Allow, Deny []Selector
	// Within leaves only the pairs with both ends inside one of these customers.
	Within Within
	// At is the time to test at; zero is now.
	At time.Time
	Place
}

// Kind is the type of a Selector, which determines what its Name refers to.
type Kind uint8

const (
	// Name is a technician or a device.
	Name Kind = iota
	// Everyone is "*".
	Everyone
	InGroup
	InRole
	WithTag
	// OfCustomer is "customer:CODE".
	OfCustomer
	// AtSite is "site:NAME". The Name is the site's label.
	AtSite
)

// Selector picks technicians or devices.
type Selector struct {
	Kind Kind
	// Name is without its prefix, and empty for Everyone.
	Name string
	Place
}

// String returns the selector in policy syntax.
func (s Selector) String() string {
	switch s.Kind {
	case Everyone:
		return "*"
	case InGroup:
		return "group:" + s.Name
	case InRole:
		return "role:" + s.Name
	case WithTag:
		return "tag:" + s.Name
	case OfCustomer:
		return "customer:" + s.Name
	case AtSite:
		return "site:" + s.Name
	case Name: // has no prefix
	}
	return s.Name
}

// machinesOnly reports whether the selector can never match a technician.
func (s Selector) machinesOnly() bool { return s.Kind == WithTag || s.Kind == AtSite }

// Verb is something a technician does on a machine.
type Verb string

// The closed list of verbs.
const (
	Shell   Verb = "shell"   // a terminal or a command, as an OS user
	View    Verb = "view"    // see the screen
	Control Verb = "control" // keyboard and pointer
	Files   Verb = "files"   // read and write files, as an OS user
	Forward Verb = "forward" // connections through the machine
	Run     Verb = "run"     // jobs, as an OS user
	Ping    Verb = "ping"    // see that the machine is reachable
)

// Verbs returns every verb, in the order policies list them.
func Verbs() []Verb { return []Verb{Shell, View, Control, Files, Forward, Run, Ping} }

// TakesUser reports whether the verb acts as an OS user of the machine, so
// that a grant's users matter.
func (v Verb) TakesUser() bool { return v == Shell || v == Files || v == Run }

func (v Verb) bit() verbSet {
	if i := slices.Index(Verbs(), v); i >= 0 {
		return 1 << i
	}
	return 0
}

// verbSet holds verbs as bits, by their index in Verbs.
type verbSet uint8

func (s verbSet) list() []Verb {
	var out []Verb
	for _, v := range Verbs() {
		if s&v.bit() != 0 {
			out = append(out, v)
		}
	}
	return out
}

// Watches reports whether the verb shows a screen. A grant's consent applies only to such verbs.
func (v Verb) Watches() bool { return v == View || v == Control }

// Clipboard is a set of directions.
type Clipboard uint8

// ClipboardIn is from the technician to the machine, ClipboardOut from the
// machine to the technician.
const (
	ClipboardIn Clipboard = 1 << iota
	ClipboardOut
)

// clipboardKeywords returns the values of a policy's "clipboard", indexed by Clipboard.
func clipboardKeywords() []string { return []string{"none", "in", "out", "both"} }

// String returns the keyword that policies use.
func (c Clipboard) String() string { return clipboardKeywords()[c&(ClipboardIn|ClipboardOut)] }

// allowsUser reports whether a grant's users include user, by name or by "*".
func allowsUser(users []string, user string) bool {
	return slices.Contains(users, user) || (osuser.CoveredByAny(user) && slices.Contains(users, "*"))
}

// Protocol is the IP protocol of a packet rule.
type Protocol uint8

const (
	// Any is TCP, UDP and ICMP.
	Any Protocol = iota
	TCP
	UDP
	ICMP
)

// String returns the keyword that policies use; Any is "*".
func (p Protocol) String() string {
	switch p {
	case Any:
		return "*"
	case TCP:
		return "tcp"
	case UDP:
		return "udp"
	case ICMP:
		return "icmp"
	}
	return "?"
}

// Ports is an inclusive port range of a protocol. Any and ICMP have no ports, so First and Last are
// 0. For all ports of TCP or UDP they are 0 and 65535.
type Ports struct {
	Protocol    Protocol
	First, Last uint16
}

// String returns the ports in policy syntax.
func (p Ports) String() string {
	switch {
	case p.Protocol == Any || p.Protocol == ICMP:
		return p.Protocol.String()
	case p.First == 0 && p.Last == 65535:
		return p.Protocol.String() + ":*"
	case p.First == p.Last:
		return p.Protocol.String() + ":" + strconv.Itoa(int(p.First))
	}
	return p.Protocol.String() + ":" + strconv.Itoa(int(p.First)) + "-" + strconv.Itoa(int(p.Last))
}

func (p Ports) contains(proto Protocol, port uint16) bool {
	if p.Protocol == Any {
		return true
	}
	inRange := p.First <= port && port <= p.Last
	return p.Protocol == proto && (proto == ICMP || inRange)
}

func joinWithCommas[T any](list []T, word func(T) string) string {
	words := make([]string, len(list))
	for i, one := range list {
		words[i] = word(one)
	}
	return strings.Join(words, ", ")
}
