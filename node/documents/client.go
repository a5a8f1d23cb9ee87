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

// Client lets any member read and write signed documents, such as alert rules, silences and saved
// searches, through the controllers. A document has a kind, a name (unless the kind has only one
// document) and a history of versions, each signed by a technician. Client does not trust the
// controllers: it verifies every version that it reads against this machine's trust log.
type Client struct {
	Caller      caller.Keys       // checks the local user, and provides their signing key
	View        *view.Cache       // holds the trust log
	Controllers rpc.HTTPClient    // for reading
	Proposer    proposer.Proposer // for writing, through Raft
	Log         *slog.Logger
}

// Stored is a controller's response to a read, with its versions verified.
type Stored struct {
	// Versions is one document's history, newest first, or the current versions of a whole kind.
	Versions []*fleetv1.DocumentVersion
	// TakenNames lists names that a customer's manager cannot give to a new polling source, because
	// sources hidden from them have those names. Of requests it lists those that the reader could not
	// approve. They are not verified.
	TakenNames []string
	sequence   uint64    // how many changes of documents the controller had applied
	Now        time.Time // the controller's clock
}

// InForce returns the current version in one document's history. It returns nil if there is none,
// or if the document was deleted or has expired.
func (s Stored) InForce() *fleetv1.DocumentVersion {
	if len(s.Versions) == 0 {
		return nil
	}

	v := s.Versions[0]
	isExpired := v.GetExpires() != 0 && v.GetExpires() <= s.Now.UnixMilli()
	if v.GetDeleted() || isExpired {
		return nil
	}
	return v
}

// Store returns a client of the controllers' document service. Unlike the other methods, that
// client verifies nothing.
func (c *Client) Store() fleetv1connect.DocumentStoreServiceClient {
	return controller.Client(c.Controllers, fleetv1connect.NewDocumentStoreServiceClient)
}

// Read returns the history of the named document, on behalf of the local caller in ctx. If name is
// nil, it returns all documents of the kind that are in force.
func (c *Client) Read(ctx context.Context, kind string, name *string) (Stored, error) {
	if err := c.Caller.Reader(ctx); err != nil {
		return Stored{}, err
	}
	return c.ReadAsMachine(ctx, kind, name)
}

// ReadAsMachine does the work of Read with this machine's own rights, whoever the local user is.
func (c *Client) ReadAsMachine(ctx context.Context, kind string, name *string) (Stored, error) {
	return c.readAndVerify(ctx, &fleetv1.ReadDocumentsRequest{Kind: kind, Name: name})
}

// ReadRecent is Read for the documents of a kind that were stored at most maxAge ago, or for all if that is 0.
func (c *Client) ReadRecent(ctx context.Context, kind string, maxAge time.Duration) (Stored, error) {
	if err := c.Caller.Reader(ctx); err != nil {
		return Stored{}, err
	}
	return c.readAndVerify(ctx, &fleetv1.ReadDocumentsRequest{Kind: kind, MaxAgeMs: maxAge.Milliseconds()})
}

func (c *Client) readAndVerify(ctx context.Context, req *fleetv1.ReadDocumentsRequest) (Stored, error) {
	r, err := c.Store().Read(ctx, req)
	if err != nil {
		return Stored{}, err
	}

	out := Stored{TakenNames: r.GetTakenNames(), sequence: r.GetSequence(), Now: time.UnixMilli(r.GetNow())}
	for _, raw := range r.GetVersions() {
		v, err := openVersion(raw, c.View.Now().Log)
		// A validly signed version must also be of the document that was requested.
		hasOtherName := req.Name != nil && v.GetName() != req.GetName()
		if err == nil && (v.GetKind() != req.GetKind() || hasOtherName) {
			err = document.ErrInvalid
		}
		if err != nil {
			return Stored{}, fault.New(fault.Conflict, "a controller sent a document that this machine cannot verify: %w", err).
				Try("again in a moment, then warren audit verify").Says(fault.ControllerWrong)
		}
		out.Versions = append(out.Versions, v)
	}
	return out, nil
}

// openVersion decodes a stored version, and verifies it against the trust log.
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
		Customer: v.Customer, AuthorKey: author.Key, UniqueRevision: v.UniqueRevision(),
	}, nil
}

// List returns the documents of a kind that are in force, sorted by name.
func (c *Client) List(ctx context.Context, kind string) ([]*fleetv1.DocumentVersion, error) {
	stored, err := c.Read(ctx, kind, nil)
	return stored.Versions, err
}

// Get returns the version of a document that is in force.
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
	return fault.New(fault.NotFound, "there is no %s %.70q", kind, name).Because(client.NoDocument).Try("another name").Says(fault.NoSuchName, name)
}
