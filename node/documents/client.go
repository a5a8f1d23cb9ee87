package documents

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/proposer"
	"warren/node/view"
)

// Client reads and writes documents from any member, through the controllers. It
// verifies all that it reads.
type Client struct {
	Caller      caller.Keys
	View        *view.Cache
	Controllers rpc.HTTPClient
	Proposer    proposer.Proposer
	Log         *slog.Logger
}

// Stored is a controller's answer, verified.
type Stored struct {
	Versions []*fleetv1.DocumentVersion
	// TakenNames are those of sources that are hidden from a manager. Nothing verifies them.
	TakenNames []string
	sequence   uint64
	Now        time.Time // the controller's clock
}

// InForce is the version of one document's history that counts, or nil.
func (s Stored) InForce() *fleetv1.DocumentVersion {
	if len(s.Versions) == 0 {
		return nil
	}
	v := s.Versions[0]
	if v.GetDeleted() || v.GetExpires() != 0 && v.GetExpires() <= s.Now.UnixMilli() {
		return nil
	}
	return v
}

// Store is the controllers' service. Unlike the other methods, it verifies nothing.
func (c *Client) Store() fleetv1connect.DocumentStoreServiceClient {
	return controller.Client(c.Controllers, fleetv1connect.NewDocumentStoreServiceClient)
}

// Read gives the local caller of ctx the history of the document with a name or, where
// name is nil, all of the kind that are in force.
func (c *Client) Read(ctx context.Context, kind string, name *string) (Stored, error) {
	if err := c.Caller.Reader(ctx); err != nil {
		return Stored{}, err
	}
	return c.ReadAsMachine(ctx, kind, name)
}

// ReadAsMachine is Read without the check of the local caller.
func (c *Client) ReadAsMachine(ctx context.Context, kind string, name *string) (Stored, error) {
	r, err := c.Store().Read(ctx, &fleetv1.ReadDocumentsRequest{Kind: kind, Name: name})
	if err != nil {
		return Stored{}, err
	}
	out := Stored{TakenNames: r.GetTakenNames(), sequence: r.GetSequence(), Now: time.UnixMilli(r.GetNow())}
	for _, raw := range r.GetVersions() {
		v, err := openVersion(raw, c.View.Now().Log)
		if err == nil && (v.GetKind() != kind || name != nil && v.GetName() != *name) {
			err = document.ErrInvalid
		}
		if err != nil {
			return Stored{}, fault.New(fault.Conflict, "a controller sent a document that this machine cannot verify: %w", err).
				Try("again in a moment, then warren audit verify")
		}
		out.Versions = append(out.Versions, v)
	}
	return out, nil
}

func openVersion(raw []byte, log *trust.Log) (*fleetv1.DocumentVersion, error) {
	var stored warrenv1.StoredDocument
	if err := proto.Unmarshal(raw, &stored); err != nil {
		return nil, err
	}
	v, err := document.Open(&stored, log)
	if err != nil {
		return nil, err
	}
	author, _ := log.Technician(v.Signer())
	return &fleetv1.DocumentVersion{
		Kind: v.Kind, Name: v.Name, Revision: v.Revision, Author: v.Author, Time: v.Time.UnixMilli(),
		Body: v.Body, Expires: v.Expires, Deleted: v.Deleted, ExposedTo: ExposedTo(v, log), AuthorRevoked: author.Revoked,
		Customer: v.Customer, AuthorKey: author.Key,
	}, nil
}

// List gives the documents of a kind that are in force, by name.
func (c *Client) List(ctx context.Context, kind string) ([]*fleetv1.DocumentVersion, error) {
	stored, err := c.Read(ctx, kind, nil)
	return stored.Versions, err
}

// Get gives the version of a document that is in force.
func (c *Client) Get(ctx context.Context, kind, name string) (*fleetv1.DocumentVersion, error) {
	stored, err := c.Read(ctx, kind, &name)
	if err == nil && stored.InForce() == nil {
		err = noDocument(kind, name)
	}
	return stored.InForce(), err
}

func noDocument(kind, name string) error {
	if name == "" {
		return fault.New(fault.NotFound, "no %s file has been applied", kind).Because(client.NoDocument).Try("apply one first")
	}
	return fault.New(fault.NotFound, "there is no %s %.70q", kind, name).Because(client.NoDocument).Try("another name")
}
