package clientstest

import (
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/blake2s"
	"golang.org/x/crypto/chacha20poly1305"
	"golang.zx2c4.com/wireguard/device"
)

// Phone is the initiator's side of WireGuard without timers and cookies. It is for one
// goroutine.
type Phone struct {
	// Address is its first one, and Endpoint its gateway's.
	Address  netip.Addr
	Endpoint string
	// Conn is the caller's UDP socket to Endpoint. Replacing it is roaming.
	Conn net.Conn

	key           *ecdh.PrivateKey
	gateway       *ecdh.PublicKey
	index         []byte // the gateway's
	send, receive cipher.AEAD
	counter       uint64
}

// Import reads a wg-quick text.
func Import(config string) (*Phone, error) {
	value := func(key string) string {
		_, rest, _ := strings.Cut(config, "\n"+key+" = ")
		line, _, _ := strings.Cut(rest, "\n")
		return line
	}
	decoded := func(key string) []byte {
		b, _ := base64.StdEncoding.DecodeString(value(key))
		return b
	}
	first, _, _ := strings.Cut(value("Address"), "/")
	p := &Phone{Endpoint: value("Endpoint")}
	errs := [3]error{}
	p.Address, errs[0] = netip.ParseAddr(first)
	p.key, errs[1] = ecdh.X25519().NewPrivateKey(decoded("PrivateKey"))
	p.gateway, errs[2] = ecdh.X25519().NewPublicKey(decoded("PublicKey"))
	return p, errors.Join(errs[:]...)
}

// Handshake makes one attempt, with the phone's clock at now. The gateway counts the
// session from the first Send on.
func (p *Phone) Handshake(now time.Time, wait time.Duration) error {
	ephemeral, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	const taiEpoch = 1<<62 + 10
	stamp := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(taiEpoch+now.Unix())), uint32(now.Nanosecond()))
	own := ephemeral.PublicKey().Bytes()
	index := own[:4] // as random as any
	n := noise{chain: device.InitialChainKey, hash: device.InitialHash}
	n.mixHash(p.gateway.Bytes())
	n.mixEphemeral(own)
	message := slices.Concat([]byte{device.MessageInitiationType, 0, 0, 0}, index, own,
		n.seal(n.mixDH(ephemeral, p.gateway), p.key.PublicKey().Bytes()), n.seal(n.mixDH(p.key, p.gateway), stamp), make([]byte, 32))
	var macs device.CookieGenerator
	macs.Init(device.NoisePublicKey(p.gateway.Bytes()))
	macs.AddMacs(message)
	if _, err := p.Conn.Write(message); err != nil {
		return err
	}
	var response []byte
	for len(response) != device.MessageResponseSize || !slices.Equal(response[8:12], index) {
		if response, err = p.Await(device.MessageResponseType, wait); err != nil {
			return err
		}
	}
	theirs, _ := ecdh.X25519().NewPublicKey(response[12:44])
	n.mixEphemeral(theirs.Bytes())
	n.mixDH(ephemeral, theirs)
	n.mixDH(p.key, theirs)
	var preshared, send, receive [32]byte
	device.KDF1(&n.chain, n.chain[:], preshared[:])
	device.KDF2(&send, &receive, n.chain[:], nil)
	p.index = response[4:8]
	p.send = aead(send)
	p.receive = aead(receive)
	p.counter = 0
	return nil
}

// Await returns the next message of a type, as it is on the wire.
func (p *Phone) Await(messageType byte, wait time.Duration) ([]byte, error) {
	_ = p.Conn.SetReadDeadline(time.Now().Add(wait))
	for buf := make([]byte, 1500); ; {
		if n, err := p.Conn.Read(buf); err != nil || n >= device.MinMessageSize && buf[0] == messageType {
			return buf[:n], err
		}
	}
}

// Seal makes the message of an IP packet; of none, a keepalive.
func (p *Phone) Seal(packet []byte) []byte {
	counter := binary.LittleEndian.AppendUint64(nil, p.counter)
	p.counter++
	return p.send.Seal(slices.Concat([]byte{device.MessageTransportType, 0, 0, 0}, p.index, counter), nonce(counter), packet, nil)
}

// Send seals a packet and sends it.
func (p *Phone) Send(packet []byte) error {
	_, err := p.Conn.Write(p.Seal(packet))
	return err
}

// Receive returns the next IP packet, with its padding.
func (p *Phone) Receive(wait time.Duration) ([]byte, error) {
	for {
		message, err := p.Await(device.MessageTransportType, wait)
		if err != nil {
			return nil, err
		}
		if packet, _ := p.receive.Open(nil, nonce(message[8:16]), message[16:], nil); len(packet) > 0 {
			return packet, nil
		}
	}
}

// noise is the state of a handshake, after section 5.4 of the WireGuard paper.
type noise struct{ chain, hash [32]byte }

func (n *noise) mixHash(b []byte) { n.hash = blake2s.Sum256(append(n.hash[:], b...)) }

func (n *noise) mixEphemeral(public []byte) {
	n.mixHash(public)
	device.KDF1(&n.chain, n.chain[:], public)
}

func (n *noise) mixDH(private *ecdh.PrivateKey, public *ecdh.PublicKey) (key [32]byte) {
	secret, _ := private.ECDH(public)
	device.KDF2(&n.chain, &key, n.chain[:], secret)
	return key
}

func (n *noise) seal(key [32]byte, plain []byte) []byte {
	sealed := aead(key).Seal(nil, device.ZeroNonce[:], plain, n.hash[:])
	n.mixHash(sealed)
	return sealed
}

func aead(key [32]byte) cipher.AEAD {
	a, _ := chacha20poly1305.New(key[:])
	return a
}

func nonce(counter []byte) []byte { return slices.Concat([]byte{0, 0, 0, 0}, counter) }
