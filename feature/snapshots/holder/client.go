package holder

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"warren/feature/snapshots/member"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
)

// ErrNoRoom is the error with which a holder refuses a backup that would fill its disk.
var ErrNoRoom = errors.New("its disk has no room")

// Client is a controller's client for the Folder of one holder.
type Client struct {
	// Peers sends a request to the member whose NodeID is the URL's host.
	Peers  rpc.HTTPClient
	Holder identity.NodeID
}

func (c Client) urlOf(file string) string { return member.URL(c.Holder) + Path + file }

// List fetches the listing of the holder's Folder.
func (c Client) List(ctx context.Context) (listing Listing, _ error) {
	const maxListingBytes = 4 << 10
	body, err := member.SendCopyRequest(ctx, c.Peers, http.MethodGet, c.urlOf(""), nil, maxListingBytes)
	if err != nil {
		return listing, err
	}

	err = json.Unmarshal(body, &listing)
	hasValidName := listing.Newest == "" || member.IsCopyName(listing.Newest)
	if err != nil || !hasValidName || !identity.ValidText(listing.Dir, maxListingBytes) {
		return Listing{}, fault.New(fault.Invalid, "its list of backups cannot be read")
	}
	return listing, nil
}

// Put uploads a backup, and returns once it is on the holder's disk. name is a result of
// member.CopyName. retention tells the holder what to do with its earlier backups.
func (c Client) Put(ctx context.Context, name string, backup []byte, retention Retention) error {
	_, err := member.SendCopyRequest(ctx, c.Peers, http.MethodPut, c.urlOf(name)+"?"+retentionParameter+"="+string(retention), backup, 0)
	return err
}

// Clear deletes the holder's backups. A backup that was set aside after a restore stays until it
// expires.
func (c Client) Clear(ctx context.Context) error {
	_, err := member.SendCopyRequest(ctx, c.Peers, http.MethodDelete, c.urlOf(""), nil, 0)
	return err
}
