package console

import (
	"bytes"
	"context"

	"warren/node/fault"
	"warren/web/console/remotefs"
)

// maxFileRequest bounds a message of the file panel, in bytes.
const maxFileRequest = remotefs.MaxEdit + maxMessage

// fileRequest is any message of the file panel after the first: a line of JSON, followed by the
// bytes to write, if any. The response has the same ID and either "result" or "error"; a download
// sends "progress" messages before that. The operations "cancel" and "renew" get no response.
type fileRequest struct {
	ID      uint64
	Op      string
	Path    remotefs.Path
	Paths   []remotefs.Path
	To      remotefs.Path
	Replace bool
	Offset  int64
	Size    int64
	Version string
	Access  remotefs.Access
	Bearer  string

	content []byte
}

func readFileRequest(data []byte) (fileRequest, error) {
	line, content, _ := bytes.Cut(data, []byte("\n"))
	r := fileRequest{content: content}
	if err := readJSON(line, &r); err != nil {
		return r, err
	}

	if r.Offset < 0 || anyTooLong(r.Op, r.Version, r.Bearer) {
		return r, errInvalidMessage
	}
	return r, nil
}

// executeRequest performs r on the device's file system and returns the result for the page.
func (p *panel) executeRequest(ctx context.Context, r fileRequest) (any, error) {
	switch r.Op {
	case "list":
		return p.fs.List(ctx, r.Path)
	case "mkdir":
		return nil, p.fs.Mkdir(r.Path, r.Replace)
	case "rename":
		return nil, p.fs.Rename(r.Path, r.To)
	case "remove":
		return nil, p.fs.Remove(ctx, r.Paths)
	case "create":
		return p.fs.Create(r.Path, r.Replace)
	case "write":
		return nil, p.fs.Write(r.Path, r.Offset, r.content)
	case "commit":
		return nil, p.fs.Commit(r.Path, r.Size)
	case "abort":
		p.fs.Abort(r.Path)
		return nil, nil
	case "load":
		return p.fs.Load(r.Path)
	case "save":
		return nil, p.fs.Save(r.Path, r.content, r.Version)
	case "recreate":
		return nil, p.fs.Recreate(r.Path, r.content, r.Access)
	case "download":
		var deviations remotefs.Deviations
		err := p.fs.Download(ctx, r.Paths, func(d remotefs.Download) (err error) {
			deviations, err = p.offerDownload(ctx, r.ID, d)
			return err
		})
		return deviations, err
	}

	return nil, fault.New(fault.Invalid, "unknown request %q", r.Op).Try("reload the page")
}
