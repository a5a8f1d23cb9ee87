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

// Phone is the initiator's side of WireGuard, without timers and cookies. It is not safe for
// concurrent use.
type Phone struct {
	// Address is the phone's first overlay address, and Endpoint is the gateway's "HOST:PORT".
	Address  netip.Addr
	Endpoint string
	// Conn is a UDP socket to Endpoint, which the caller provides. Replace it to simulate roaming.
	Conn net.Conn

	key           *ecdh.PrivateKey
	gateway       *ecdh.PublicKey
	gatewayIndex  []byte // the number by which the gateway identifies the session
	send, receive cipher.AEAD
	// counter is the nonce of the next message.
	counter uint64
}

// Import returns a Phone for a configuration in the format of wg-quick.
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

	firstAddress, _, _ := strings.Cut(value("Address"), "/")
	p := &Phone{Endpoint: value("Endpoint")}
	errs := [3]error{}
	p.Address, errs[0] = netip.ParseAddr(firstAddress)
	p.key, errs[1] = ecdh.X25519().NewPrivateKey(decoded("PrivateKey"))
	p.gateway, errs[2] = ecdh.X25519().NewPublicKey(decoded("PublicKey"))
	return p, errors.Join(errs[:]...)
}

// Handshake makes one attempt at a handshake, with the phone's clock set to now. The gateway counts
// the session as established only after the first Send.
func (p *Phone) Handshake(now time.Time, timeout time.Duration) error {
	ephemeral, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return err
	}

	// Send the initiation, with now as a TAI64N timestamp.
	const taiEpoch = 1<<62 + 10
	timestamp := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(taiEpoch+now.Unix())), uint32(now.Nanosecond()))
	ephemeralPublic := ephemeral.PublicKey().Bytes()
	senderIndex := ephemeralPublic[:4] // any random bytes will do
	n := noise{chain: device.InitialChainKey, hash: device.InitialHash}
	n.mixHash(p.gateway.Bytes())
	n.mixEphemeral(ephemeralPublic)
	message := slices.Concat([]byte{device.MessageInitiationType, 0, 0, 0}, senderIndex, ephemeralPublic,
		n.encryptAndHash(n.mixDH(ephemeral, p.gateway), p.key.PublicKey().Bytes()), n.encryptAndHash(n.mixDH(p.key, p.gateway), timestamp), make([]byte, 32))

	var macs device.CookieGenerator
	macs.Init(device.NoisePublicKey(p.gateway.Bytes()))
	macs.AddMacs(message)
	if _, err := p.Conn.Write(message); err != nil {
		return err
	}

	// Wait for the response that quotes senderIndex.
	var response []byte
	for len(response) != device.MessageResponseSize || !slices.Equal(response[8:12], senderIndex) {
		if response, err = p.Await(device.MessageResponseType, timeout); err != nil {
			return err
		}
	}

	// Derive the session keys. The preshared key is all zeros.
	gatewayEphemeral, _ := ecdh.X25519().NewPublicKey(response[12:44])
	n.mixEphemeral(gatewayEphemeral.Bytes())
	n.mixDH(ephemeral, gatewayEphemeral)
	n.mixDH(p.key, gatewayEphemeral)
	var preshared, send, receive [32]byte
	device.KDF1(&n.chain, n.chain[:], preshared[:])
	device.KDF2(&send, &receive, n.chain[:], nil)

	p.gatewayIndex = response[4:8]
	p.send = newAEAD(send)
	p.receive = newAEAD(receive)
	p.counter = 0
	return nil
}

// Await returns the next message of the given type as it was received, and skips all others.
func (p *Phone) Await(messageType byte, timeout time.Duration) ([]byte, error) {
	_ = p.Conn.SetReadDeadline(time.Now().Add(timeout))
	for buf := make([]byte, 1500); ; {
		if n, err := p.Conn.Read(buf); err != nil || n >= device.MinMessageSize && buf[0] == messageType {
			return buf[:n], err
		}
	}
}

// Seal encrypts an IP packet into a transport message. An empty packet makes a keepalive.
func (p *Phone) Seal(packet []byte) []byte {
	counter := binary.LittleEndian.AppendUint64(nil, p.counter)
	p.counter++
	return p.send.Seal(slices.Concat([]byte{device.MessageTransportType, 0, 0, 0}, p.gatewayIndex, counter), nonceFor(counter), packet, nil)
}

// Send seals a packet and sends it.
func (p *Phone) Send(packet []byte) error {
	_, err := p.Conn.Write(p.Seal(packet))
	return err
}

// Receive returns the next IP packet, with its padding.
func (p *Phone) Receive(timeout time.Duration) ([]byte, error) {
	for {
		message, err := p.Await(device.MessageTransportType, timeout)
		if err != nil {
			return nil, err
		}
		// Skip keepalives, which are empty, and messages that cannot be decrypted.
		if packet, _ := p.receive.Open(nil, nonceFor(message[8:16]), message[16:], nil); len(packet) > 0 {
			return packet, nil
		}
	}
}

// noise is the state of a handshake, as described in section 5.4 of the WireGuard paper.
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

func (n *noise) encryptAndHash(key [32]byte, plain []byte) []byte {
	sealed := newAEAD(key).Seal(nil, device.ZeroNonce[:], plain, n.hash[:])
	n.mixHash(sealed)
	return sealed
}

func newAEAD(key [32]byte) cipher.AEAD {
	a, _ := chacha20poly1305.New(key[:])
	return a
}

func nonceFor(counter []byte) []byte { return slices.Concat([]byte{0, 0, 0, 0}, counter) }
