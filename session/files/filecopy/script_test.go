package filecopy

import (
	"bytes"
	"io/fs"
	"strings"
	"testing"
	"time"
)

// script is what a fake sender says, with digests under the zero key.
type script []byte

func (s script) with(write func(*frameWriter)) script {
	b := bytes.NewBuffer(s)
	w := &frameWriter{to: b}
	write(w)
	_ = w.flush()
	return b.Bytes()
}

var worstAttributes = attributes{0o777 | fs.ModeSetuid | fs.ModeSetgid | fs.ModeDevice, time.Unix(1, 0)}

func (s script) bare(t frameType) script { return s.with(func(w *frameWriter) { w.begin(t).end() }) }

func (s script) enter(name string) script {
	return s.with(func(w *frameWriter) {
		w.begin(frameEnter).putText(name).putAttributes(worstAttributes).putText("").end()
	})
}

func (s script) link(name, target string) script {
	return s.with(func(w *frameWriter) {
		w.begin(frameLink).putText(name).putAttributes(worstAttributes).putText(target).putText("").end()
	})
}

func (s script) offer(name string) script {
	return s.with(func(w *frameWriter) {
		w.begin(frameOffer).putText(name).putAttributes(worstAttributes).putNumber(4).putText("").end()
	})
}

func (s script) contents() script {
	d, _ := newDigest([keySize]byte{})
	d.add(0, []byte("evil"))
	sum := d.finalSum(4)
	return s.with(func(w *frameWriter) {
		w.begin(frameStart).putFlag(false).putFlag(false).end()
		w.begin(frameData).putBytes(make([]byte, 8)).putBytes([]byte("evil")).end()
		w.begin(frameCommit).putAttributes(worstAttributes).putNumber(4).putBytes(sum[:]).end()
	})
}

func (s script) file(name string) script { return s.offer(name).contents() }

// play gives s to a receiver, and reports whether that called it a violation.
func (s script) play(t *testing.T, job Job) (_ Status, refused bool) {
	var replies bytes.Buffer
	status, _ := runReceiver(t.Context(), endpointJob{Job: job}, newFrameReader(bytes.NewReader(s)), &frameWriter{to: &replies})
	return status, strings.Contains(replies.String(), ErrProtocol.Error())
}
