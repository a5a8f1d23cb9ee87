package document_test

import (
	"testing"
	"time"

	"warren/consensus/document"
)

func TestALostVersionComesBackOnlyOverAnOlderOne(t *testing.T) {
	w := newWorld(t)
	write := func(name, body string) *document.Version {
		w.want(w.put("founder", document.Draft{Kind: document.Secret, Name: name, Body: []byte(body)}), nil)
		return w.set.History(document.Secret, name)[0]
	}
	takeBack := func(v *document.Version) (err error) {
		w.set, err = w.set.TakeBack(v, time.Now())
		return err
	}
	old := write("router", "old")
	backup := w.set
	write("router", "skipped")
	lost, lostWifi := write("router", "lost"), write("wifi", "lost")

	w.set = backup
	w.want(takeBack(lost), document.ErrStale) // nothing was restored
	w.set = backup.NextEpoch(time.Now(), true)
	w.want(takeBack(lost), document.ErrStale)

	w.set = backup.NextEpoch(time.Now(), false)
	write("wifi", "since")
	w.want(takeBack(lostWifi), document.ErrStale)
	w.want(takeBack(lost), nil)
	w.want(takeBack(old), document.ErrStale)
	w.reopen()
	if next := write("router", "next"); next.Revision != lost.Revision+1 {
		t.Errorf("the next revision is %d", next.Revision)
	}
}
