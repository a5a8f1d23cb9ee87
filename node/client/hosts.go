package client

import (
	"context"
	"strings"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/api/warren/gateway/v1/gatewayv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/node/fault"
	"warren/session"
)

// NewPeerHosts speaks to a gateway as NewPeer does, of its adopted hosts.
func NewPeerHosts(dial PeerDial) (gatewayv1connect.PeerHostServiceClient, func()) {
	return PeerService(dial, gatewayv1connect.NewPeerHostServiceClient)
}

// FindHost gives the adopted host that word names, or nil. An older node knows none.
func (l *Local) FindHost(ctx context.Context, word string) (*gatewayv1.FindHostResponse, error) {
	found, err := l.Hosts.Find(ctx, &gatewayv1.FindHostRequest{Host: strings.ToValidUTF8(word, "?")})
	if err != nil && fault.Of(err).Reason == OlderNode || err == nil && found.GetHost() == "" {
		return nil, nil
	}
	return found, err
}

// NoHost is the fault of a word that should name an adopted host.
func NoHost(word string) error {
	return fault.New(fault.NotFound, "no adopted host %.80q in this mesh", word).Try("warren gateway hosts")
}

// Attach opens a side connection of a session that another verb holds open.
func (l *Local) Attach(ctx context.Context, sessionID string) (session.Conn, error) {
	id, err := session.ParseID(sessionID)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	return l.raw(ctx, AttachPath, &warrenv1.AttachRequest{Session: id[:]})
}
