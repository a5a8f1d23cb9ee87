package summary

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"image"
	_ "image/jpeg" // image.Decode takes the formats that are linked in
	_ "image/png"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/rpc"
)

// The bounds of a branding: the logo's bytes and pixels on a side, and the name's characters.
const (
	maxLogo = 200 << 10
	maxSide = 4096
	maxName = 100
)

// CheckBranding refuses a name or a logo that a summary cannot have.
func (Service) CheckBranding(_ context.Context, b *fleetv1.Branding) (*fleetv1.Branding, error) {
	if utf8.RuneCountInString(b.GetName()) > maxName || strings.ContainsFunc(b.GetName(), unicode.IsControl) {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "a shorter name", "the name must be one line of at most %d characters", maxName)
	}
	kind, err := logoType(b.GetLogo())
	if err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "a PNG, JPEG or SVG file; 600 pixels are wide enough", "%w", err)
	}
	return &fleetv1.Branding{Name: b.GetName(), Logo: b.GetLogo(), LogoType: kind}, nil
}

// logoType reads a whole logo and gives its media type, which is empty where there is none.
func logoType(logo []byte) (string, error) {
	size, format, err := image.DecodeConfig(bytes.NewReader(logo))
	switch {
	case len(logo) == 0:
		return "", nil
	case len(logo) > maxLogo:
		return "", fmt.Errorf("the logo is too large: it may have at most %d KiB", maxLogo>>10)
	case errors.Is(err, image.ErrFormat):
		return "image/svg+xml", checkSVG(logo)
	case max(size.Width, size.Height) > maxSide:
		return "", fmt.Errorf("the logo is too large: it has %d by %d pixels, and may have %d on a side", size.Width, size.Height, maxSide)
	}
	if _, _, err := image.Decode(bytes.NewReader(logo)); err != nil {
		return "", fmt.Errorf("the logo is a damaged image: %w", err)
	}
	return "image/" + format, nil
}

// checkSVG wants what browsers show: well-formed XML whose root is svg in its namespace. Inside an
// img element they run none of its scripts and load nothing that it refers to.
func checkSVG(logo []byte) error {
	d := xml.NewDecoder(bytes.NewReader(logo))
	rooted := false
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // editors declare Latin-1 for ASCII
	for {
		token, err := d.Token()
		start, starts := token.(xml.StartElement)
		switch {
		case rooted && errors.Is(err, io.EOF):
			return nil
		case rooted && err != nil:
			return fmt.Errorf("the logo is a damaged SVG file: %w", err)
		case err != nil, starts && !rooted && start.Name.Local != "svg":
			return errors.New("the logo is not a PNG, JPEG or SVG image")
		case starts && !rooted && start.Name.Space != "http://www.w3.org/2000/svg":
			return errors.New(`the logo lacks xmlns="http://www.w3.org/2000/svg", without which browsers show no SVG image`)
		}
		rooted = rooted || starts
	}
}
