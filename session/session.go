package session

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/netip"
	"time"

	"warren/mesh/identity"
)

// MaxMessage is the longest message a Stream carries, in bytes. It is what
// every WebRTC implementation accepts (RFC 8831, section 6.6).
const MaxMessage = 16 << 10

// ID names one session: 16 random bytes that the technician's node chose and
// signed.
type ID [16]byte

// NewID makes an ID from the system's random source.
func NewID() ID {
	var id ID
	rand.Read(id[:]) // never fails, see crypto/rand
	return id
}

// ParseID reads the 32 hexadecimal characters that String writes.
func ParseID(s string) (ID, error) {
	var id ID
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(id) {
		return id, fmt.Errorf("session id %.40q: want %d hexadecimal characters", s, 2*len(id))
	}

	copy(id[:], b)
	return id, nil
}

// String returns 32 lower-case hexadecimal characters.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// Transport is the protocol that carries a session inside the overlay.
type Transport string

// The transports.
const (
	WebRTC Transport = "webrtc"
	TCP    Transport = "tcp"
)

// Request describes a session that a technician requested and the device granted. The broker, which
// lets technicians into a device, passes it to the Kind that does the work. The requested values
// come from the offer, which is the technician's signed request. Technician is the name that the
// device's Plan, its own part of the policy, has for the offer's key.
type Request struct {
	ID             ID
	Verb           string // the kind of session, such as "shell"
	OSUser         string
	Technician     string
	TechnicianKey  ed25519.PublicKey
	TechnicianNode identity.NodeID
	From           netip.Addr // the mesh address of TechnicianNode
	Reason         string     // the technician's own words on why they open the session
	// Host is the machine in this gateway's LAN that the session is for, or nil for the device
	// itself. It is always set for the kinds that serve such hosts, and never for other kinds.
	Host *Host
	// Rights are the terms on which the device's own Plan grants the session.
	Rights Rights
	// Note adds a short, readable sentence about the session to the device's audit log. It does not
	// block. It may be nil.
	Note func(what string)
	// Summary sets the text that the audit log records when the session ends. Call it before Serve
	// returns. It may be nil.
	Summary func(what string)
	// Detail sets Info.Detail. It may be nil.
	Detail func(string)
	// Recorder is nil if the session is not recorded, and during Admit.
	Recorder Recorder
	// Payload holds the parameters for the verb's kind, such as a ShellRequest for a shell.
	Payload []byte
	// Accept waits for a side connection: an extra, labelled TCP connection that the technician's
	// side has opened, and that is reset when the session ends. Accept is nil over WebRTC, and
	// during Admit.
	Accept func(ctx context.Context) (c Conn, label []byte, err error)
}

// Stream is one ordered, reliable stream of messages. One goroutine may send
// while another receives; Close may be called from any, and more than once.
type Stream interface {
	// Send queues one message of 1 to MaxMessage bytes, and blocks while too much is queued
	// already. The caller may reuse the slice afterwards. Once the stream has ended, Send returns
	// ErrLost or the same error as Receive.
	Send(ctx context.Context, message []byte) error
	// Receive waits for the next message. The caller owns the slice. After an orderly end Receive
	// returns io.EOF, or an *EndError if the other side gave a reason. It returns ErrLost if the
	// other side vanished.
	Receive(ctx context.Context) ([]byte, error)
	// Close ends the stream gracefully. Messages that were sent before are delivered first, unless
	// the other side stops reading for more than a short time.
	Close() error
}

// Kind serves the sessions of one verb. It must be safe for concurrent use.
type Kind interface {
	// Verb returns the name that grants and offers use for this kind, such as "shell".
	Verb() string
	// Serve does the session's work and returns when it is over, at the latest a second after ctx
	// has ended (context.Cause says why). The broker closes the stream. An error goes only to the
	// device's log, except that the reason of an *EndError is sent to the technician.
	Serve(ctx context.Context, s Stream, r Request) error
}

// Admitter is a Kind that can refuse a request before a connection is made,
// by a *Refusal that the technician gets to see. Admit must not block.
type Admitter interface {
	Admit(r Request) error
}

// Info describes a live session.
type Info struct {
	ID             ID
	Verb           string
	OSUser         string
	Technician     string
	TechnicianNode identity.NodeID
	Reason         string
	// Host is as in Request.
	Host      *Host
	Transport Transport
	// Detail is the kind's own description for session lists, such as the display that it shows.
	Detail string
	// Since is when the device accepted the offer.
	Since time.Time
	// Connected means that the channel is open. Until then the session waits for the technician's
	// side.
	Connected bool
	// Ending means that the device has ended the session, but its work has not stopped yet.
	Ending bool
}
