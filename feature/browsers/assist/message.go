package assist

import (
	"encoding/json"
	"fmt"
	"slices"

	browserv1 "warren/api/warren/browser/v1"
	"warren/feature/browsers/turnserver"
	"warren/mesh/identity"
)

// Bounds of what a page sends, in bytes.
const (
	maxHello   = 1 << 10
	maxMessage = 32 << 10
	// maxText holds the 40 characters that the page allows for a name.
	maxText = 120
	minKey  = 22
)

// hello is a page's first message. The technician's page has no words.
type hello struct {
	Words string `json:"words"`
	Key   string `json:"key"`
	// Page is the page's id. Without it the page only asks whose link it has, which spends nothing.
	Page string `json:"page"`
	Name string `json:"name"`
}

func (h hello) valid() bool { return len(h.Key) >= minKey && identity.ValidText(h.Name, maxText) }

// fromPage is any later message of a page.
type fromPage struct {
	Signal json.RawMessage           `json:"signal"`
	Device *browserv1.ReportedDevice `json:"device"`
	Stop   bool                      `json:"stop"`
}

func validDevice(d *browserv1.ReportedDevice) bool {
	for _, text := range []string{d.GetModel(), d.GetSystem(), d.GetBrowser(), d.GetScreen()} {
		if !identity.ValidText(text, maxText) {
			return false
		}
	}
	return slices.Contains([]string{"phone", "tablet", "laptop", "desktop"}, d.GetKind())
}

// toPage has one of its fields.
type toPage struct {
	State  *state          `json:"state,omitempty"`
	Signal json.RawMessage `json:"signal,omitempty"`
	// Over is the last message: an ending, or one of the refusals below.
	Over string `json:"over,omitempty"`
}

// Why a page is not, or no longer, connected to a room that may well go on.
const (
	unknownLink = "unknown"
	takenLink   = "taken"
	throttled   = "throttled"
	replaced    = "replaced"
	malformed   = "malformed"
)

// state is what a page knows of its room. It is sent whole, at each change and as a sign of life.
type state struct {
	Technician string `json:"technician"`
	Mesh       string `json:"mesh"`
	// Link is for the technician, while it waits.
	Link  string `json:"link,omitempty"`
	Guest string `json:"guest,omitempty"`
	// Other is the id of the other page, while that is connected.
	Other    string     `json:"other,omitempty"`
	ICE      *iceServer `json:"ice,omitempty"`
	Invite   string     `json:"invite,omitempty"`
	Reported bool       `json:"reported,omitempty"`
}

// iceServer is WebRTC's RTCIceServer.
type iceServer struct {
	URLs       []string `json:"urls"`
	Username   string   `json:"username"`
	Credential string   `json:"credential"`
}

// stateFor is called with rs.mu held. Without a seat it only says who asks.
func (rs *Rooms) stateFor(r *room, s *seat) *state {
	out := &state{Technician: r.owner.Name, Mesh: rs.cfg.Host.Machine.MeshName}
	if s == nil {
		return out
	}
	out.Guest = r.guestName
	out.Reported = r.device != nil
	if other := r.opposite(s).page; other != nil {
		out.Other = other.id
	}
	if r.opened.IsZero() {
		out.Link = r.link()
	}
	if s == &r.guest {
		out.Invite = r.invite
		out.ICE = r.iceServer(turnserver.Guest, r.turn.GetGuestPassword())
	} else {
		out.ICE = r.iceServer(turnserver.Technician, r.turn.GetTechnicianPassword())
	}
	return out
}

func (r *room) iceServer(side, password string) *iceServer {
	var urls []string
	if r.udpPort != 0 {
		urls = append(urls, fmt.Sprintf("stun:%s:%d", r.address.Name, r.udpPort), fmt.Sprintf("turn:%s:%d?transport=udp", r.address.Name, r.udpPort))
	}
	urls = append(urls, fmt.Sprintf("turn:%s:%d?transport=tcp", r.address.Name, r.address.Port))
	return &iceServer{URLs: urls, Username: turnserver.Username(r.turn.GetRoom(), side), Credential: password}
}
