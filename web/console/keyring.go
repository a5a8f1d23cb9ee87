package console

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"warren/node/caller"
	"warren/node/fault"
	"warren/node/platform"
)

const (
	// ticketLifetime is how long a one-time token is valid, and maxTickets how many unused ones are
	// kept.
	ticketLifetime = 5 * time.Minute
	maxTickets     = 16
	// bearerLifetime is how long a browser stays signed in.
	bearerLifetime = 12 * time.Hour
)

// A bearer token has these fields (with sizes in bytes), encoded in base64url without padding:
//
//	version 1 | uid, 4 | owner, 4 | expires, Unix seconds, 8 | random, 8 | HMAC-SHA256 of all before, 32
//
// Numbers are big-endian; on Windows uid and owner take 8 bytes. uid is the local user who is
// signed in. owner is the local user whose program redeemed the one-time token, or noOwner.
const (
	bearerVersion  = 1
	bearerBodySize = 1 + 2*platform.UIDSize + 8 + 8
	bearerSize     = bearerBodySize + sha256.Size
	bearerLabel    = "warren console bearer v1\x00"
)

// noOwner stands for the owner of a connection if the OS does not reveal the owner.
const noOwner = -1

var errInvalidBearer = errors.New("the bearer is no valid one")

// keyring issues and verifies the tokens that sign a browser in: one-time tokens, and the bearer
// tokens that they are exchanged for.
type keyring struct {
	key []byte
	now func() time.Time

	mu      sync.Mutex
	tickets []ticket // the oldest first
}

// ticket records an unused one-time token. Only the token's hash is kept.
type ticket struct {
	hash    [sha256.Size]byte
	uid     int
	expires time.Time
}

func newKeyring(key []byte, now func() time.Time) *keyring { return &keyring{key: key, now: now} }

// issueTicket returns a new one-time token for uid.
func (k *keyring) issueTicket(uid int) (token string, expires time.Time, err error) {
	raw := make([]byte, 32)
	if _, err := rand.Read(raw); err != nil {
		return "", expires, fmt.Errorf("make token: %w", err)
	}
	token = base64.RawURLEncoding.EncodeToString(raw)
	expires = k.now().Add(ticketLifetime)

	k.mu.Lock()
	defer k.mu.Unlock()
	k.tickets = append(k.tickets, ticket{sha256.Sum256([]byte(token)), uid, expires})
	k.tickets = k.tickets[max(0, len(k.tickets)-maxTickets):]
	return token, expires, nil
}

// redeemTicket consumes a one-time token and returns a bearer token for the same user. The bearer
// token is bound to owner, the local user at the other end of the connection.
func (k *keyring) redeemTicket(token string, owner int) (bearer string, expires time.Time, err error) {
	hash := sha256.Sum256([]byte(token)) // comparing hashes leaks nothing about the token

	k.mu.Lock()
	var found *ticket
	for i, t := range k.tickets {
		if t.hash == hash {
			found = &t
			k.tickets = append(k.tickets[:i], k.tickets[i+1:]...)
			break
		}
	}
	k.mu.Unlock()

	if found == nil || !k.now().Before(found.expires) {
		// Try adds a hint for the user, and Because a reason for programs.
		return "", expires, fault.New(fault.Denied, "this address was already used, or has expired").Try("warren console, for a new one").Because("token").
			Says(fault.LinkUsed)
	}

	random := make([]byte, 8)
	if _, err := rand.Read(random); err != nil {
		return "", expires, fmt.Errorf("make bearer: %w", err)
	}
	expires = k.now().Add(bearerLifetime)
	return k.encodeBearer(tokenClaims{uid: found.uid, expires: expires}, owner, random), expires, nil
}

func (k *keyring) encodeBearer(claims tokenClaims, owner int, random []byte) string {
	body := make([]byte, 0, bearerSize)
	body = append(body, bearerVersion)
	body = appendUID(appendUID(body, claims.uid), owner)
	body = binary.BigEndian.AppendUint64(body, uint64(claims.expires.Unix()))
	body = append(body, random...)
	return base64.RawURLEncoding.EncodeToString(append(body, k.computeMAC(bearerLabel, body)...))
}

// proofLabel ensures that a proof can never be the MAC of a bearer token.
const proofLabel = "warren console proof v1\x00"

// answerChallenge returns the proof by which an authenticated page recognises this node. The proof
// is the same after a restart, and another program that takes over the port cannot compute it.
func (k *keyring) answerChallenge(challenge string) string {
	return base64.RawURLEncoding.EncodeToString(k.computeMAC(proofLabel, []byte(challenge)))
}

func (k *keyring) computeMAC(label string, body []byte) []byte {
	mac := hmac.New(sha256.New, k.key)
	mac.Write([]byte(label))
	mac.Write(body)
	return mac.Sum(nil)
}

// tokenClaims is the content of a verified bearer token.
type tokenClaims struct {
	uid     int
	expires time.Time
	passkey caller.Passkey // set only for a sign-in from another machine
}

// verifyBearer verifies a bearer token that arrived over a connection from the local user owner.
func (k *keyring) verifyBearer(bearer string, owner int) (tokenClaims, error) {
	raw, err := base64.RawURLEncoding.Strict().DecodeString(bearer)
	if err != nil || len(raw) != bearerSize {
		return tokenClaims{}, errInvalidBearer
	}

	body := raw[:bearerBodySize]
	if !hmac.Equal(raw[bearerBodySize:], k.computeMAC(bearerLabel, body)) || body[0] != bearerVersion {
		return tokenClaims{}, errInvalidBearer
	}

	claims := tokenClaims{
		uid:     readUID(body[1:]),
		expires: time.Unix(int64(binary.BigEndian.Uint64(body[1+2*platform.UIDSize:])), 0),
	}
	if boundOwner := readUID(body[1+platform.UIDSize:]); boundOwner != noOwner && boundOwner != owner {
		return tokenClaims{}, errInvalidBearer
	}
	if !k.now().Before(claims.expires) {
		return tokenClaims{}, errInvalidBearer
	}
	return claims, nil
}

func appendUID(b []byte, uid int) []byte {
	wide := binary.BigEndian.AppendUint64(nil, uint64(uid)) // readUID restores the sign
	return append(b, wide[8-platform.UIDSize:]...)
}

func readUID(b []byte) int {
	uid := int(int8(b[0]))
	for _, next := range b[1:platform.UIDSize] {
		uid = uid<<8 | int(next)
	}
	return uid
}
