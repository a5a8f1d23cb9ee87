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

// NewPeerHosts returns a client of a gateway's service for adopted hosts, which are named addresses
// in its LAN, and a function that closes the client.
func NewPeerHosts(dial PeerDial) (gatewayv1connect.PeerHostServiceClient, func()) {
	return PeerService(dial, gatewayv1connect.NewPeerHostServiceClient)
}

// FindHost returns the adopted host with that name. It returns nil if there is no such host.
func (l *Local) FindHost(ctx context.Context, name string) (*gatewayv1.FindHostResponse, error) {
	found, err := l.Hosts.Find(ctx, &gatewayv1.FindHostRequest{Host: strings.ToValidUTF8(name, "?")})
	if err == nil && found.GetHost() == "" {
		return nil, nil
	}
	return found, err
}

// NoHost returns the error for a name that matches no adopted host.
func NoHost(name string) error {
	return fault.New(fault.NotFound, "no adopted host %.80q in this mesh", name).Try("warren gateway hosts").Says(fault.NoSuchName, name)
}

// Attach opens an extra byte stream within a session that another CLI command holds open.
func (l *Local) Attach(ctx context.Context, sessionID string) (session.Conn, error) {
	id, err := session.ParseID(sessionID)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	return l.dialRaw(ctx, AttachPath, &warrenv1.AttachRequest{Session: id[:]})
}
