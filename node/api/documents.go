package api

import (
	"bytes"
	"context"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/internal/rpc"
	"warren/internal/textfile"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
)

// documentService reads and writes documents: signed, versioned settings that controllers keep,
// such as alert rules. A feature can take over a kind of document through
// host.Features.DocumentKind.
type documentService struct{ features host.Features }

// List implements DocumentService.
func (s documentService) List(ctx context.Context, req *fleetv1.ListDocumentsRequest) (*fleetv1.ListDocumentsResponse, error) {
	list, err := memberOf(ctx).Documents.List(ctx, req.GetKind())
	return &fleetv1.ListDocumentsResponse{Documents: list}, err
}

// Get implements DocumentService.
func (s documentService) Get(ctx context.Context, req *fleetv1.GetDocumentRequest) (*fleetv1.DocumentVersion, error) {
	m := memberOf(ctx)
	if req.GetRevision() == 0 { // the newest
		if kind, ok := s.features.DocumentKind(req.GetKind()); ok {
			return kind.Get(ctx)
		}
		return m.Documents.Get(ctx, req.GetKind(), req.GetName())
	}

	stored, err := m.Documents.Read(ctx, req.GetKind(), &req.Name)
	if err != nil {
		return nil, err
	}
	for _, v := range stored.Versions {
		if v.GetRevision() == req.GetRevision() && !v.GetDeleted() {
			return v, nil
		}
	}
	return nil, fault.New(fault.NotFound, "the history has no text with revision %d", req.GetRevision()).Try("a revision that the history lists")
}

// History implements DocumentService.
func (s documentService) History(ctx context.Context, req *fleetv1.DocumentHistoryRequest) (*fleetv1.ListDocumentsResponse, error) {
	stored, err := memberOf(ctx).Documents.Read(ctx, req.GetKind(), &req.Name)
	return &fleetv1.ListDocumentsResponse{Documents: stored.Versions}, err
}

// Put implements DocumentService.
func (s documentService) Put(ctx context.Context, req *fleetv1.PutDocumentRequest) (*fleetv1.PutDocumentResponse, error) {
	m := memberOf(ctx)
	text, err := textfile.Decode(req.GetBody())
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	if kind, ok := s.features.DocumentKind(req.GetKind()); ok {
		return kind.Put(ctx, text, req.IfRevision, req.GetDryRun())
	}

	w, err := m.Documents.NewWriter(ctx, document.Draft{Kind: req.GetKind(), Body: text})
	if err != nil {
		return nil, err
	}

	// A controller validates the text, and returns in checked.Shown a form without secrets.
	checked, err := client.NewChecker(rpc.Client(m.Documents.Controllers, controller.URL, client.Options()...)).Check(ctx, req.GetKind(), text)
	if err != nil {
		return nil, err
	}
	if req.GetKind() == client.Storage {
		if err := m.checkStorageSupported(checked.Shown); err != nil {
			return nil, err
		}
	}

	if w.Kind.Sealed { // this kind holds secrets, so the full text is stored encrypted
		w.Draft.Body = []byte(checked.Shown)
		w.Draft.Secret = text
	}

	w.IfRevision = req.IfRevision
	w.DryRun = req.GetDryRun()
	var before *fleetv1.DocumentVersion
	v, err := w.Edit(ctx, func(old *fleetv1.DocumentVersion) error {
		before = old
		return nil
	})
	return &fleetv1.PutDocumentResponse{
		Revision: v.GetRevision(), Warnings: checked.Warnings, Before: string(before.GetBody()), Text: checked.Shown,
		Unchanged: !w.Kind.Sealed && bytes.Equal(before.GetBody(), text) && v.GetRevision() == before.GetRevision(),
	}, err
}

// Delete implements DocumentService.
func (s documentService) Delete(ctx context.Context, req *fleetv1.DeleteDocumentRequest) (*fleetv1.DocumentVersion, error) {
	m := memberOf(ctx)
	if kind, ok := s.features.DocumentKind(req.GetKind()); ok {
		return kind.Delete(ctx)
	}
	if req.GetKind() == document.ReceiverSecret {
		return nil, fault.New(fault.Invalid, "a secret is deleted once the receivers file no longer names it").Try("warren alerts notify remove RECEIVER")
	}
	return m.Documents.Delete(ctx, req.GetKind(), req.GetName())
}
