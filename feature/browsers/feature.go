package browsers

import (
	"net/http"

	"warren/api/warren/browser/v1/browserv1connect"
	"warren/feature/browsers/ingress"
	"warren/feature/browsers/publish"
	"warren/internal/rpc"
	"warren/node/host"
	"warren/node/rawconn"
)

// Feature is the ingress and the public name of a technician's node.
func Feature() host.Feature {
	kernel := new(host.Host)
	router := &ingress.Router{Host: kernel}
	publisher := &publish.Publisher{Host: kernel, Pages: http.HandlerFunc(offerNothing), AskIngress: router.Ask}
	router.DeliverHere = publisher.Accept
	return host.Feature{
		Open: func(h host.Host) { *kernel = h },
		Parts: func() ([]host.Part, error) {
			return []host.Part{
				{Name: "ingress", Run: router.Run, Optional: true},
				{Name: "public name", Run: publisher.Run, Problems: publisher.Problems, Optional: true},
			}, nil
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(browserv1connect.RegisterPublishServiceHandler).Handler(publisher, l.Options()))}
		},
		Peer: func() []host.Route {
			return []host.Route{
				host.Service(rpc.Service(browserv1connect.RegisterIngressServiceHandler).Handler(router, host.PeerOptions(host.MaxPeerMessage)...)),
				{Path: "POST " + ingress.PassPath, Handler: rawconn.Handler(publisher.Accept)},
			}
		},
		Examine: publisher.Examine,
	}
}

// offerNothing answers every request from outside.
func offerNothing(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "You have reached warren. It offers no page at this address.", http.StatusNotFound)
}
