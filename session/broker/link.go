package broker

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/datachannel"
	"github.com/pion/dtls/v3"
	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/transport/v5/stdnet"
	"github.com/pion/webrtc/v4"

	"warren/session"
	"warren/session/pacer"
)

const (
	// connectTimeout bounds ICE, DTLS and SCTP together.
	connectTimeout = 15 * time.Second
	// iceKeepalive is how often an idle side sends a keepalive.
	iceKeepalive = 2 * time.Second
	// iceRequests times 200 ms is how long ICE tries one pair.
	iceRequests = 50
	// hostPriority is the priority of a machine's only address (RFC 8445, section 5.1.2.1).
	hostPriority = 2130706431
	// dtlsRetransmitDelay is the time until DTLS first retransmits. pion's default of a second is
	// too long for a path that has just carried the offer.
	dtlsRetransmitDelay = 250 * time.Millisecond
	// maxRetransmitDelay limits the back-off of SCTP and TCP. After an outage the session resumes
	// within this time.
	maxRetransmitDelay = 2 * time.Second
	// receiveBuffer is SCTP's receive window. It also holds what arrives while a loss is repaired.
	receiveBuffer = 2 * pacer.MaxWindow
	// replayWindow is by how many packets a reordered or repeated packet may be late.
	replayWindow = 1024

	channelLabel = "warren"
)

var errCertificate = errors.New("the certificate shown is not the one that was signed")

// role says which end of a link a node is. The device knows both fingerprints first, so it is
// the DTLS client and opens the channel, and no time is spent waiting for the other side.
type role int

const (
	roleTechnician role = iota // controls ICE, DTLS server, gets the channel
	roleDevice                 // ICE controlled, DTLS client, opens the channel
)

// link is a WebRTC connection with one data channel, between a technician's node and a device. It
// is built with the ORTC calls of the pion library, from the certificate fingerprints that both
// sides have signed. No SDP exists, so nobody can inject an algorithm or a second fingerprint.
type link struct {
	path     *path // this session's share of the node's UDP socket
	local    credentials
	api      *webrtc.API
	gatherer *webrtc.ICEGatherer
	ice      *webrtc.ICETransport
	shortcut *iceShortcut
	dtls     *webrtc.DTLSTransport
	sctp     *webrtc.SCTPTransport

	roundTrip time.Duration // half the duration of the DTLS handshake

	channel *webrtc.DataChannel
	raw     *datachannel.DataChannel
	// awaitingAccept is set on the device until the other side has confirmed the channel.
	awaitingAccept atomic.Bool

	opened           chan *webrtc.DataChannel // delivers the data channel on the technician's side
	peerLost         chan struct{}            // closed when ICE gives up, or the peer no longer knows the session
	channelEnded     chan struct{}            // closed when the SCTP association or its channel has ended
	lostOnce         sync.Once
	channelEndedOnce sync.Once
	closeOnce        sync.Once

	mu     sync.Mutex
	onLost func() // called once when the peer is lost
}

// peer describes the other side: its unsigned ICE credentials and its signed fingerprint.
type peer struct {
	credentials
	fingerprint [sha256.Size]byte
}

// newLink prepares a link on path; establish connects it.
func newLink(p *path, local credentials, cert certificate) (*link, error) {
	settings := webrtc.SettingEngine{LoggerFactory: pionLogFactory{p.hub.cfg.Log}}
	settings.SetICEUDPMux(pathMux{p})
	settings.SetNet(&stdnet.Net{}) // knows no interface: listing them takes time and is of no use
	settings.SetICECredentials(local.ufrag, local.password)
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeUDP6})
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	settings.SetIncludeLoopbackCandidate(true)
	settings.DisableActiveTCP(true)
	settings.SetRemoteIPFilter(func(ip net.IP) bool {
		a, ok := netip.AddrFromSlice(ip)
		return ok && p.hub.cfg.AllowCandidate(a.Unmap())
	})
	settings.SetHostAcceptanceMinWait(0)
	settings.SetPrflxAcceptanceMinWait(0)
	silence := p.hub.cfg.Silence
	settings.SetICETimeouts(silence/3, silence-silence/3, min(iceKeepalive, silence/5)) // ICE fails after the sum of the first two
	settings.SetICEMaxBindingRequests(iceRequests)
	shortcut := &iceShortcut{}
	settings.SetICEBindingRequestHandler(shortcut.selectsPair)

	settings.SetDTLSRetransmissionInterval(dtlsRetransmitDelay)
	settings.SetDTLSInsecureSkipHelloVerify(true) // the overlay has verified the address
	settings.SetDTLSExtendedMasterSecret(dtls.RequireExtendedMasterSecret)
	settings.SetDTLSCipherSuites(dtls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)
	settings.SetDTLSReplayProtectionWindow(replayWindow)

	settings.SetSCTPMinCwnd(receiveBuffer) // the pacer replaces SCTP's congestion control
	settings.SetSCTPMaxReceiveBufferSize(receiveBuffer)
	settings.SetSCTPRTOMax(maxRetransmitDelay)
	settings.SetSCTPMaxMessageSize(session.MaxMessage)
	settings.DetachDataChannels()

	api := webrtc.NewAPI(
		webrtc.WithSettingEngine(settings),
		webrtc.WithMediaEngine(&webrtc.MediaEngine{}),
		webrtc.WithInterceptorRegistry(&interceptor.Registry{}),
	)
	gatherer, err := api.NewICEGatherer(webrtc.ICEGatherOptions{})
	if err != nil {
		return nil, fmt.Errorf("prepare link: %w", err)
	}

	l := &link{path: p, local: local, shortcut: shortcut, api: api, gatherer: gatherer, opened: make(chan *webrtc.DataChannel, 1), peerLost: make(chan struct{}), channelEnded: make(chan struct{})}
	// A peer that no longer knows the session replies with a reset packet. That also happens after
	// an orderly end, so leave time to read the last messages.
	p.whenReset(func() { time.AfterFunc(quickCloseTimeout, l.markLost) })

	l.ice = webrtc.NewICETransport(gatherer, settings.LoggerFactory)
	l.ice.OnConnectionStateChange(func(s webrtc.ICETransportState) {
		if s == webrtc.ICETransportStateFailed {
			l.markLost()
		}
	})

	if l.dtls, err = api.NewDTLSTransport(l.ice, []webrtc.Certificate{cert.webrtc}); err != nil {
		return nil, fmt.Errorf("prepare link: %w", err)
	}

	l.sctp = api.NewSCTPTransport(l.dtls)
	l.sctp.OnClose(func(error) { l.markChannelEnded() })
	l.sctp.OnDataChannel(func(c *webrtc.DataChannel) {
		c.OnOpen(func() {
			select {
			case l.opened <- c:
			default: // a second channel is unexpected, and is never read
			}
		})
	})
	return l, nil
}

// establish connects to the peer and opens the channel, or closes the link.
// The certificate that the peer showed is compared with the signed
// fingerprint by pion during the handshake and once more here, before the
// channel exists.
func (l *link) establish(ctx context.Context, r role, p peer) (err error) {
	defer func() {
		if err != nil {
			l.close()
		}
	}()
	return l.connect(ctx, r, p)
}

// connect starts ICE, DTLS and SCTP in turn, and opens the data channel.
func (l *link) connect(ctx context.Context, r role, p peer) error {
	l.path.setRemoteTag(p.tag)
	if err := l.gatherer.Gather(); err != nil {
		return fmt.Errorf("start link: %w", err)
	}
	if err := l.shortcut.arm(l.path, l.local, p.credentials); err != nil {
		return fmt.Errorf("start link: %w", err)
	}

	iceRole := webrtc.ICERoleControlling
	remoteDTLSRole := webrtc.DTLSRoleClient
	if r == roleDevice {
		iceRole = webrtc.ICERoleControlled
		remoteDTLSRole = webrtc.DTLSRoleServer
	}
	remote := webrtc.ICEParameters{UsernameFragment: p.ufrag, Password: p.password}
	if err := l.ice.StartContext(ctx, nil, remote, &iceRole); err != nil {
		return unreachableError("ice", err)
	}

	handshakeStart := time.Now()
	if err := l.dtls.StartContext(ctx, webrtc.DTLSParameters{
		Role:         remoteDTLSRole,
		Fingerprints: []webrtc.DTLSFingerprint{{Algorithm: "sha-256", Value: formatFingerprint(p.fingerprint)}},
	}); err != nil {
		return unreachableError("dtls", err)
	}
	l.roundTrip = time.Since(handshakeStart) / 2

	presented := sha256.Sum256(l.dtls.GetRemoteCertificate())
	if subtle.ConstantTimeCompare(presented[:], p.fingerprint[:]) != 1 {
		return unreachableError("dtls", errCertificate)
	}

	if err := l.sctp.StartContext(ctx, webrtc.SCTPCapabilities{MaxMessageSize: session.MaxMessage}); err != nil {
		return unreachableError("sctp", err)
	}
	return l.openChannel(ctx, r)
}

// openChannel sets up the link's only data channel. The device opens it and may write at once,
// because the channel's announcement travels ahead of the first message.
func (l *link) openChannel(ctx context.Context, r role) error {
	if r == roleDevice {
		channel, err := l.api.NewDataChannel(l.sctp, &webrtc.DataChannelParameters{Label: channelLabel, Ordered: true})
		if err != nil {
			return unreachableError("channel", err)
		}
		l.channel = channel
	} else {
		select {
		case l.channel = <-l.opened:
		case <-l.peerLost:
			return unreachableError("channel", session.ErrLost)
		case <-ctx.Done():
			return unreachableError("channel", ctx.Err())
		}
		if l.channel.Label() != channelLabel || !l.channel.Ordered() {
			return unreachableError("channel", fmt.Errorf("unexpected channel %.40q", l.channel.Label()))
		}
	}

	raw, err := l.channel.DetachWithDeadline()
	if err != nil {
		return unreachableError("channel", err)
	}
	dataChannel, ok := raw.(*datachannel.DataChannel)
	if !ok {
		return unreachableError("channel", fmt.Errorf("unexpected type %T", raw))
	}

	l.raw = dataChannel
	if r == roleDevice {
		l.awaitingAccept.Store(true)
		dataChannel.OnOpen(func() { l.awaitingAccept.Store(false) })
	}
	return nil
}

// markLost notes that the peer is lost.
func (l *link) markLost() {
	l.lostOnce.Do(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		close(l.peerLost)
		if l.onLost != nil {
			l.onLost()
		}
	})
}

// markChannelEnded notes that the channel carries nothing any more. close then sends no
// ABORT, and a peer that is still there learns of the end from DTLS.
func (l *link) markChannelEnded() {
	l.channelEndedOnce.Do(func() { close(l.channelEnded) })
}

// whenLost registers f to be called when the peer is lost, or calls it at once if the peer is lost
// already. f must not block.
func (l *link) whenLost(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onLost = f
	select {
	case <-l.peerLost:
		f()
	default:
	}
}

// close ends everything below the channel and waits for pion's goroutines.
func (l *link) close() {
	l.closeOnce.Do(func() {
		select {
		case <-l.channelEnded: // pion would wait 400 ms for an ABORT that can no longer be sent
		default:
			_ = l.sctp.Stop()
		}
		_ = l.dtls.Stop()
		_ = l.ice.GracefulStop()
		_ = l.gatherer.GracefulClose()
		_ = l.path.Close()
	})
}

func unreachableError(phase string, err error) error {
	return fmt.Errorf("%w (%s: %w)", session.ErrUnreachable, phase, err)
}

// formatFingerprint formats a fingerprint as in RFC 8122: "0a:1b:...".
func formatFingerprint(sum [sha256.Size]byte) string {
	var b strings.Builder
	for i, v := range sum {
		if i > 0 {
			b.WriteByte(':')
		}
		fmt.Fprintf(&b, "%02x", v)
	}
	return b.String()
}
