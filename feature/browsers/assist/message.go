package assist

import (
	"encoding/json"
	"fmt"
	"slices"

	browserv1 "warren/api/warren/browser/v1"
	"warren/feature/browsers/turnserver"
	"warren/mesh/identity"
)

// Limits on the messages that a page sends, in bytes.
const (
	maxHello   = 1 << 10
	maxMessage = 32 << 10
	// maxText is enough for the 40 characters that the page allows in a name.
	maxText = 120
	minKey  = 22
)

// hello is the first message that a page sends. The guest's page has the link's words and a key.
// The technician's page has only a key.
type hello struct {
	Words string `json:"words"`
	Key   string `json:"key"`
	// Page is the page's ID. If it is empty, the page only asks who made the link, and the link is
	// not used up.
	Page string `json:"page"`
	Name string `json:"name"`
}

func (h hello) isValid() bool { return len(h.Key) >= minKey && identity.ValidText(h.Name, maxText) }

// clientMessage is any message that a page sends after its hello.
type clientMessage struct {
	Signal json.RawMessage           `json:"signal"`
	Device *browserv1.ReportedDevice `json:"device"`
	Stop   bool                      `json:"stop"`
}

func isValidDevice(d *browserv1.ReportedDevice) bool {
	for _, text := range []string{d.GetModel(), d.GetSystem(), d.GetBrowser(), d.GetScreen()} {
		if !identity.ValidText(text, maxText) {
			return false
		}
	}
	return slices.Contains([]string{"phone", "tablet", "laptop", "desktop"}, d.GetKind())
}

// serverMessage is a message from the node to a page. Only one of its fields is set.
type serverMessage struct {
	State  *roomState      `json:"state,omitempty"`
	Signal json.RawMessage `json:"signal,omitempty"`
	// Over makes this the last message. Its value is an endReason, or one of the refusals below.
	Over string `json:"over,omitempty"`
}

// Refusals tell a page why it was not admitted or was disconnected. The room itself may continue.
const (
	refusedUnknownLink = "unknown"
	refusedTakenLink   = "taken"
	refusedThrottled   = "throttled"
	refusedReplaced    = "replaced"
	refusedMalformed   = "malformed"
)

// roomState describes a room to one of its pages. It is sent in full at each change, and also as a
// heartbeat.
type roomState struct {
	Technician string `json:"technician"`
	Mesh       string `json:"mesh"`
	// Link is the guest's link, for the technician to pass on. It is set only until the guest
	// arrives.
	Link  string `json:"link,omitempty"`
	Guest string `json:"guest,omitempty"`
	// Other is the ID of the other side's page. It is empty while that page is not connected.
	Other string     `json:"other,omitempty"`
	ICE   *iceServer `json:"ice,omitempty"`
	// Invite is a link to join the mesh. Only the guest's page gets it.
	Invite string `json:"invite,omitempty"`
	// Reported is true once the guest has sent the details of their device.
	Reported bool `json:"reported,omitempty"`
}

// iceServer is WebRTC's RTCIceServer.
type iceServer struct {
	URLs       []string `json:"urls"`
	Username   string   `json:"username"`
	Credential string   `json:"credential"`
}

// stateFor returns r's state for the page on seat s. If s is nil, the state has only the names of
// the technician and the mesh. rs.mu must be held.
func (rs *Rooms) stateFor(r *room, s *seat) *roomState {
	out := &roomState{Technician: r.owner.Name, Mesh: rs.cfg.Host.Machine.MeshName}
	if s == nil {
		return out
	}

	out.Guest = r.guestName
	out.Reported = r.device != nil
	if other := r.otherSeat(s).page; other != nil {
		out.Other = other.id
	}
	if r.openedAt.IsZero() {
		out.Link = r.guestLink()
	}

	if s == &r.guest {
		out.Invite = r.inviteLink
		out.ICE = r.iceServer(turnserver.Guest, r.turnRoom.GetGuestPassword())
	} else {
		out.ICE = r.iceServer(turnserver.Technician, r.turnRoom.GetTechnicianPassword())
	}
	return out
}

// iceServer returns the ingress's STUN and TURN URLs, with the credentials of one side of the room.
func (r *room) iceServer(side, password string) *iceServer {
	var urls []string
	if r.udpPort != 0 {
		urls = append(urls, fmt.Sprintf("stun:%s:%d", r.address.Name, r.udpPort), fmt.Sprintf("turn:%s:%d?transport=udp", r.address.Name, r.udpPort))
	}
	urls = append(urls, fmt.Sprintf("turn:%s:%d?transport=tcp", r.address.Name, r.address.Port))
	return &iceServer{URLs: urls, Username: turnserver.Username(r.turnRoom.GetRoom(), side), Credential: password}
}
