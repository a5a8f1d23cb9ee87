package recording

import (
	"strings"
	"testing"

	"warren/session"
)

func TestARemarkLeavesTheMarkAsOlderReleasesReadIt(t *testing.T) {
	plain := Mark{Kind: session.CommandRecording, ID: strings.Repeat("0a", 16), Head: [32]byte{1}, Chunks: 3}
	withInput := plain
	withInput.OmittedInput = 19
	withoutPicture := plain
	withoutPicture.NoPicture = true

	for _, mark := range []Mark{plain, withInput, withoutPicture} {
		note := mark.String() + "; 7 files" + noPictureWords
		if got, ok := ParseMark(note); !ok || got != mark {
			t.Errorf("%q is read as %+v", note, got)
		}
		if older, _, _ := strings.Cut(note, ";"); older != plain.String() {
			t.Errorf("an older release reads %q", older)
		}
	}
}
