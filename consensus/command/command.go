package command

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	warrenv1 "warren/api/warren/v1"
)

// A command is one entry of the controllers' Raft log: a protobuf body in an envelope. Three things
// are versioned. A release is a version of warren itself. Command.Version is the version of one
// kind's body. The format is a mesh-wide number that says which kinds and features may be used, so
// that controllers of different releases can share one log.

// MaxSize bounds an encoded command: 1 MiB.
const MaxSize = 1 << 20

// maxDepth bounds nesting while decoding; the deepest message has six levels.
const maxDepth = 16

var (
	// ErrUnknownKind means that a newer release wrote the command. A controller must stop applying
	// commands at that point.
	ErrUnknownKind = errors.New("command of a kind this version does not know")
	// ErrMalformed means that the bytes are not a command, or exceed MaxSize.
	ErrMalformed = errors.New("malformed command")
)

// Kind identifies the type of a command in the Raft log. A number is never reused.
type Kind uint32

// The kinds of warren.v1 (command.proto, audit.proto, document.proto, rows.proto).
const (
	MeshFounded     Kind = 1
	EntriesAppended Kind = 2 // adds entries to the trust log
	PolicyReplaced  Kind = 3
	InviteMade      Kind = 4
	InviteClaimed   Kind = 5 // a machine asks to join
	ClaimRejected   Kind = 6
	Revoked         Kind = 7
	FormatRaised    Kind = 8
	AuditNoted      Kind = 12 // a device's signed reports (notes) of sessions
	MembersChanged  Kind = 13 // signed edits (changes) of machines and sites
	DocumentChanged Kind = 14 // a signed document, such as alert rules or a job
	RowsChanged     Kind = 15 // rows of the register of hardware, software and services
	AuditShortened  Kind = 16 // drops old hashes of the audit log
)

// Newest is the newest format of commands that this release knows. A format is a set of kinds and
// rules. A mesh's format only rises, and every controller that holds the log must know it. A kind
// is written only once the mesh has reached its format. Each format adds to the one before:
//
//	1: kinds 1 to 8
//	2: kind 12
//	3: a device's audit notes are rate-limited, and may describe events within a session; the
//	   state's size is limited
//	4: kind 13
//	5: kind 14
//	6: a change may hold sites and WireGuard clients
//	7: a document may be a job or a script
//	8: a document may be a source or an SNMP profile
//	9: kind 15; a document may belong to a customer, and has five more kinds; a record may
//	   be final or have a level of support; an invite may have such a level, or no end
//	10: a document may be a backup plan or store, a secret, a crisis or a drill
//	11: members of a large mesh gossip in small pools
//	12: a grant of the policy may ask for sessions to be recorded
//	13: a technician may manage one customer, a machine may await confirmation, an inviter may revoke
//	   their invite, and a document may list published packages or a customer's alert settings
//	14: kind 16; a member keeps its revocations through a restore, and offers its log to a
//	   controller that lacks some of it; an entry can replace the recovery key, or renew an
//	   expired machine; the audit log retains people's actions
//	15: a grant of the policy may allow blocking a desktop's keyboard and mouse
//	16: the audit record of a document may say which thresholds or receivers it changes; mail and
//	   chat receivers may get tickets
//	17: a document may make a saved search alert, turn on the feeds of advisories, or accept a
//	   vulnerability
//	18: a technician may be a service account, a grant may have "monitor", and a document may
//	   propose a job or decide on one
//	19: only a grant that names a machine with another person's key opens it; a grant may have
//	   "notice"; an entry may repeat a lost replacement of the recovery key; members hold backups of
//	   the controllers
const Newest = 19

// Previous is the newest format of the previous release, which is the oldest one that this release
// works beside. Controllers write it by default. A mesh goes higher only for a command that requires
// it, because that keeps its controllers from going back to that release.
const Previous = 18

// PreviousRelease names that release for people.
const PreviousRelease = "069cf475"

// NamedKeyHoldersSince is the first format whose members let only a grant that names a machine lead to
// the keys on it.
const NamedKeyHoldersSince = 19

// FiledSourcesSince is the first format whose controllers keep an admin's source from the managers of
// the customer that its document names.
const FiledSourcesSince = 19

// HoldersSince is the first format whose members hold backups of the controllers without a store.
const HoldersSince = 19

// FeedRemovalSince is the first format whose controllers delete a feed of advisories that was removed.
const FeedRemovalSince = 19

// RepeatedReplacementSince is the first format whose members read an entry that repeats a lost
// replacement of the recovery key.
const RepeatedReplacementSince = 19

// AlwaysOffersSince is the first format whose members make an offer to every controller that waits
// for them after a restore.
const AlwaysOffersSince = 19

// HandBackSince is the first format whose technicians' machines hand their newer secrets and rows back
// after a restore.
const HandBackSince = 19

// TicketAddressesSince is the first format whose controllers mail a ticket's answers to a corrected address.
const TicketAddressesSince = 19

// PresentCustomerSince is the first format whose controllers can limit a query to each machine's present customer.
const PresentCustomerSince = 19

// NoticeSince is the first format whose members read "notice" in a grant.
const NoticeSince = 19

// LongRecordingsSince is the first format whose new meshes keep recordings as long as their audit records.
const LongRecordingsSince = 19

// OwnersByNameSince is the first format whose members restore the owners of files by name.
const OwnersByNameSince = 19

// These formats decide how a stored Raft log is replayed. No feature has to wait for them.
const (
	SitesSince          = 6
	CustomersSince      = 9
	RowsSince           = 9
	BadDaysSince        = 10
	ProvidersSince      = 13
	RecoverySince       = 14
	SettingChangesSince = 16
	AutomationSince     = 18
)

// Format returns the first format that has the kind.
func (k Kind) Format() uint32 {
	switch {
	case k <= FormatRaised:
		return 1
	case k <= AuditNoted:
		return 2
	case k <= MembersChanged:
		return 4
	case k <= DocumentChanged:
		return 5
	case k <= RowsChanged:
		return RowsSince
	default:
		return RecoverySince
	}
}

// String returns the kind's name in the schema.
func (k Kind) String() string {
	m := k.newBody()
	if m == nil {
		return fmt.Sprintf("kind %d", uint32(k))
	}
	return string(m.ProtoReflect().Descriptor().Name())
}

// newestVersion returns the newest version of the kind's body that this binary writes and reads, or
// 0 for an unknown kind.
func (k Kind) newestVersion() uint32 {
	if k.newBody() == nil {
		return 0
	}
	return 1
}

// newBody returns an empty message for the kind, or nil for an unknown kind.
func (k Kind) newBody() proto.Message {
	switch k {
	case MeshFounded:
		return &warrenv1.MeshFounded{}
	case EntriesAppended:
		return &warrenv1.EntriesAppended{}
	case PolicyReplaced:
		return &warrenv1.PolicyReplaced{}
	case InviteMade:
		return &warrenv1.InviteMade{}
	case InviteClaimed:
		return &warrenv1.InviteClaimed{}
	case ClaimRejected:
		return &warrenv1.ClaimRejected{}
	case Revoked:
		return &warrenv1.Revoked{}
	case FormatRaised:
		return &warrenv1.FormatRaised{}
	case AuditNoted:
		return &warrenv1.AuditNoted{}
	case MembersChanged:
		return &warrenv1.MembersChanged{}
	case DocumentChanged:
		return &warrenv1.DocumentChanged{}
	case RowsChanged:
		return &warrenv1.RowsChanged{}
	case AuditShortened:
		return &warrenv1.AuditShortened{}
	default:
		return nil
	}
}

func kindOf(body proto.Message) Kind {
	switch body.(type) {
	case *warrenv1.MeshFounded:
		return MeshFounded
	case *warrenv1.EntriesAppended:
		return EntriesAppended
	case *warrenv1.PolicyReplaced:
		return PolicyReplaced
	case *warrenv1.InviteMade:
		return InviteMade
	case *warrenv1.InviteClaimed:
		return InviteClaimed
	case *warrenv1.ClaimRejected:
		return ClaimRejected
	case *warrenv1.Revoked:
		return Revoked
	case *warrenv1.FormatRaised:
		return FormatRaised
	case *warrenv1.AuditNoted:
		return AuditNoted
	case *warrenv1.MembersChanged:
		return MembersChanged
	case *warrenv1.DocumentChanged:
		return DocumentChanged
	case *warrenv1.RowsChanged:
		return RowsChanged
	case *warrenv1.AuditShortened:
		return AuditShortened
	default:
		return 0
	}
}

// Command is one decoded command. Body is the kind's message, and must not be modified once the
// command exists.
type Command struct {
	Kind    Kind
	Version uint32
	// Time is the leader's timestamp in whole milliseconds. It is zero until At sets it.
	Time time.Time
	Body proto.Message
}

// New returns the command that carries body, in its newest version and without a time. If the
// message is not the body of any command, the error is ErrUnknownKind.
func New(body proto.Message) (Command, error) {
	k := kindOf(body)
	if k == 0 {
		return Command{}, fmt.Errorf("%T: %w", body, ErrUnknownKind)
	}
	return Command{Kind: k, Version: k.newestVersion(), Body: body}, nil
}

// Format returns the first format in which every controller can decode the command.
func (c Command) Format() uint32 {
	// Two kinds have gained a field later: accompanying log entries, and further revocations.
	if m, ok := c.Body.(*warrenv1.MembersChanged); ok && len(m.GetEntries()) > 0 {
		return SitesSince
	}
	if m, ok := c.Body.(*warrenv1.Revoked); ok && len(m.GetMore()) > 0 {
		return CustomersSince
	}
	return c.Kind.Format()
}

// At returns the command stamped with the leader's time.
func (c Command) At(now time.Time) Command {
	c.Time = time.UnixMilli(now.UnixMilli()).UTC()
	return c
}

// Encode returns the command's bytes. The error is ErrUnknownKind if the body does not match the
// kind, and ErrMalformed if the result exceeds MaxSize.
func (c Command) Encode() ([]byte, error) {
	k := kindOf(c.Body)
	kindMatches := k != 0 && k == c.Kind
	if !kindMatches || c.Version == 0 || c.Version > k.newestVersion() {
		return nil, fmt.Errorf("%s version %d with %T: %w", c.Kind, c.Version, c.Body, ErrUnknownKind)
	}

	opts := proto.MarshalOptions{Deterministic: true}
	body, err := opts.Marshal(c.Body)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", c.Kind, errors.Join(ErrMalformed, err))
	}

	env := &warrenv1.Command{Kind: uint32(c.Kind), Version: c.Version, Body: body}
	if !c.Time.IsZero() {
		env.Time = c.Time.UnixMilli()
	}

	raw, err := opts.Marshal(env)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", c.Kind, errors.Join(ErrMalformed, err))
	}
	if len(raw) > MaxSize {
		return nil, fmt.Errorf("%s of %d bytes is over %d: %w", c.Kind, len(raw), MaxSize, ErrMalformed)
	}
	return raw, nil
}

// Encode returns the bytes of a command that no leader has stamped yet, as one
// controller sends it to another.
func Encode(kind Kind, body proto.Message) ([]byte, error) {
	return Command{Kind: kind, Version: kind.newestVersion(), Body: body}.Encode()
}

// Decode reads what Encode wrote, in this release or an older one. Errors are
// ErrUnknownKind and ErrMalformed.
func Decode(raw []byte) (Command, error) {
	if len(raw) > MaxSize {
		return Command{}, fmt.Errorf("%d bytes, over %d: %w", len(raw), MaxSize, ErrMalformed)
	}

	opts := proto.UnmarshalOptions{RecursionLimit: maxDepth}
	var env warrenv1.Command
	if err := opts.Unmarshal(raw, &env); err != nil {
		return Command{}, fmt.Errorf("envelope: %w", errors.Join(ErrMalformed, err))
	}
	kind := Kind(env.GetKind())
	if kind == 0 || env.GetVersion() == 0 {
		return Command{}, fmt.Errorf("without a kind or version: %w", ErrMalformed)
	}

	body := kind.newBody()
	if body == nil || env.GetVersion() > kind.newestVersion() || len(env.ProtoReflect().GetUnknown()) > 0 {
		return Command{}, fmt.Errorf("%s version %d: %w", kind, env.GetVersion(), ErrUnknownKind)
	}
	if err := opts.Unmarshal(env.GetBody(), body); err != nil {
		return Command{}, fmt.Errorf("%s: %w", kind, errors.Join(ErrMalformed, err))
	}
	if HasUnknown(body) {
		return Command{}, fmt.Errorf("%s has a field of a newer version: %w", kind, ErrUnknownKind)
	}
	if f := requestedFormat(body); f > Newest {
		return Command{}, fmt.Errorf("%s asks for format %d, this version knows %d: %w", kind, f, Newest, ErrUnknownKind)
	}

	c := Command{Kind: kind, Version: env.GetVersion(), Body: body}
	if t := env.GetTime(); t != 0 {
		c.Time = time.UnixMilli(t).UTC()
	}
	return c, nil
}

// requestedFormat returns the format to which a command would switch the mesh, or 0.
func requestedFormat(body proto.Message) uint32 {
	switch m := body.(type) {
	case *warrenv1.MeshFounded:
		return m.GetFormat()
	case *warrenv1.FormatRaised:
		return m.GetFormat()
	default:
		return 0
	}
}

// HasUnknown reports whether m or a message inside it has fields that this release does not know.
// If one controller skipped a field that another applied, their states would diverge.
func HasUnknown(m proto.Message) bool { return hasUnknown(m.ProtoReflect()) }

func hasUnknown(m protoreflect.Message) bool {
	if len(m.GetUnknown()) > 0 {
		return true
	}

	found := false
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil || f.IsMap():
			return true // go on with the next field
		case f.IsList():
			for i := range v.List().Len() {
				found = found || hasUnknown(v.List().Get(i).Message())
			}
		default:
			found = hasUnknown(v.Message())
		}
		return !found
	})
	return found
}
