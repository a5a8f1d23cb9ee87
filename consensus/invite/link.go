package invite

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"warren/mesh/identity"
)

// Limits of a link.
const (
	MaxEndpoints = 3
	// MaxAddress is the longest address that one length byte allows. It is 4 bytes short of the
	// longest DNS name with the longest port.
	MaxAddress = 255
	// maxLink is well over the 1,200 characters of a link with three full endpoints.
	maxLink = 4096
)

var (
	// ErrNotLink means that a text is not an invite link at all.
	ErrNotLink = errors.New("not an invite link")
	// ErrAltered means that an invite link was truncated or changed in transit.
	ErrAltered = errors.New("invite link was cut or altered")
	// ErrRewritten is an ErrAltered: a service that checks the links in mails has
	// put its own address in place of the link.
	ErrRewritten = fmt.Errorf("%w: a mail scanner put its own address in its place", ErrAltered)

	errTruncated = fmt.Errorf("%w: its end is missing", ErrAltered)
)

// A link ends in marker and a body in base64url:
//
//	version | mesh ID | invite ID | secret | count | count * (node ID, length, address) | checksum
const (
	linkVersion = 1
	marker      = "w1."
	pagePath    = "/j#"
	scheme      = "warren://join"
	checksumLen = 4
	headerLen   = 1 + len(identity.MeshID{}) + len(ID{}) + SecretSize + 1
	maxBody     = headerLen + MaxEndpoints*(len(identity.NodeID{})+1+MaxAddress) + checksumLen
	alphabet    = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
)

// ID names an invite: 8 random bytes.
type ID [8]byte

// Endpoint is a controller that an invite's holder can contact.
type Endpoint struct {
	Node identity.NodeID
	// Address is "host:port".
	Address string
}

// Link is the content of an invite link, which the invited person receives.
type Link struct {
	Mesh        identity.MeshID
	ID          ID
	Secret      Secret
	Controllers []Endpoint
}

// String returns the link, including the secret. If public, the "host:port" of a landing page, is
// set, the result is an https URL, and otherwise a warren URL. Endpoints beyond MaxEndpoints, or
// with an address that a link cannot hold, are left out.
func (l Link) String(public string) string {
	var body bytes.Buffer
	body.WriteByte(linkVersion)
	body.Write(l.Mesh[:])
	body.Write(l.ID[:])
	body.Write(l.Secret[:])

	var usable []Endpoint
	for _, e := range l.Controllers {
		if len(usable) < MaxEndpoints && validAddress(e.Address) {
			usable = append(usable, e)
		}
	}

	body.WriteByte(byte(len(usable)))
	for _, e := range usable {
		body.Write(e.Node[:])
		body.WriteByte(byte(len(e.Address)))
		body.WriteString(e.Address)
	}
	body.Write(checksum(body.Bytes()))

	text := marker + base64.RawURLEncoding.EncodeToString(body.Bytes())
	if public == "" {
		return scheme + "#" + text
	}
	return "https://" + public + pagePath + text
}

// Format keeps fmt from printing the secret.
func (l Link) Format(f fmt.State, _ rune) {
	fmt.Fprintf(f, "invite %x of mesh %s", l.ID[:], l.Mesh)
}

// LogValue keeps slog from printing the secret.
func (l Link) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(l)) }

// decodeLink decodes the link that body begins with, and returns its size in bytes.
func decodeLink(body []byte) (l Link, size int, err error) {
	if len(body) < headerLen+checksumLen {
		return l, 0, errTruncated
	}
	if body[0] != linkVersion {
		return l, 0, fmt.Errorf("%w: version %d is not known here", ErrAltered, body[0])
	}

	r := bytes.NewBuffer(body[1:])
	copy(l.Mesh[:], r.Next(len(l.Mesh)))
	copy(l.ID[:], r.Next(len(l.ID)))
	copy(l.Secret[:], r.Next(len(l.Secret)))

	count, _ := r.ReadByte()
	if count > MaxEndpoints {
		return l, 0, fmt.Errorf("%w: %d endpoints, want at most %d", ErrAltered, count, MaxEndpoints)
	}
	for range count {
		var e Endpoint
		if r.Len() < len(e.Node)+1 {
			return l, 0, errTruncated
		}
		copy(e.Node[:], r.Next(len(e.Node)))
		n, _ := r.ReadByte()
		if r.Len() < int(n) {
			return l, 0, errTruncated
		}
		e.Address = string(r.Next(int(n)))
		if !validAddress(e.Address) {
			return l, 0, fmt.Errorf("%w: %.80q is no address", ErrAltered, e.Address)
		}
		l.Controllers = append(l.Controllers, e)
	}

	size = len(body) - r.Len()
	if r.Len() < checksumLen {
		return l, 0, errTruncated
	}
	if !bytes.Equal(r.Next(checksumLen), checksum(body[:size])) {
		return l, 0, fmt.Errorf("%w: the checksum differs", ErrAltered)
	}
	return l, size + checksumLen, nil
}

func checksum(body []byte) []byte {
	h := sha256.New()
	_, _ = io.WriteString(h, "warren/link/v1")
	h.Write(body)
	return h.Sum(nil)[:checksumLen]
}

// validAddress reports whether s is a "host:port" whose length fits into one byte.
func validAddress(s string) bool { return len(s) <= MaxAddress && identity.ValidHostPort(s) }
