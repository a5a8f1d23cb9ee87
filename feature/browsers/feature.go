package browsers

import (
	"net/http"
	"sync"

	"warren/api/warren/browser/v1/browserv1connect"
	"warren/feature/browsers/assist"
	"warren/feature/browsers/ingress"
	"warren/feature/browsers/passkey"
	"warren/feature/browsers/publish"
	"warren/internal/rpc"
	"warren/node/host"
	"warren/node/rawconn"
)

// Feature returns the browsers feature. It also returns the rooms of quick support, so that the
// lists of sessions can include them.
func Feature(needs assist.Needs) (host.Feature, *assist.Rooms) {
	// All components share this pointer to the node's core. Open fills it in later.
	core := new(host.Host)
	router := &ingress.Router{Host: core}
	publisher := &publish.Publisher{Host: core, AskIngress: router.Ask, HoldRoom: router.HoldRoomAt}
	router.DeliverHere = publisher.Accept
	rooms := assist.New(assist.Config{Needs: needs, Host: core, Address: publisher.Address, HoldRoom: router.HoldRoomAt})
	passkeys := &passkey.Store{Host: core, Site: publisher}

	// These are all the routes under the public name. They are built at the first request, because
	// most machines never need them.
	routes := sync.OnceValue(func() http.Handler {
		mux := http.NewServeMux()
		mux.Handle(assist.SocketPath, rooms)
		mux.Handle(passkeys.SignInRoute())
		if core.Console != nil {
			mux.Handle("/", core.Console.Outside(passkeys))
		}
		return mux
	})
	publisher.Pages = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { routes().ServeHTTP(w, r) })

	return host.Feature{
		Open: func(h host.Host) { *core = h },
		Parts: func() ([]host.Part, error) {
			return []host.Part{
				{Name: "ingress", Run: router.Run, Optional: true},
				{Name: "TURN", Run: router.RunTURN, Optional: true},
				{Name: "public name", Run: publisher.Run, Problems: publisher.Problems, Optional: true},
				{Name: "quick support", Run: rooms.Run, Optional: true},
			}, nil
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{
				host.Service(rpc.Service(browserv1connect.RegisterPublishServiceHandler).Handler(publisher, l.Options())),
				host.Service(rpc.Service(browserv1connect.RegisterAssistServiceHandler).Handler(rooms, l.Options())),
				host.Service(rpc.Service(browserv1connect.RegisterPasskeyServiceHandler).Handler(passkeys, l.Options())),
			}
		},
		Peer: func() []host.Route {
			return []host.Route{
				host.Service(rpc.Service(browserv1connect.RegisterIngressServiceHandler).Handler(router, host.PeerOptions(host.MaxPeerMessage)...)),
				{Path: "POST " + ingress.PassPath, Handler: rawconn.Handler(publisher.Accept)},
			}
		},
		Examine:  publisher.Examine,
		Relaying: router.TURN.HasRooms,
	}, rooms
}
