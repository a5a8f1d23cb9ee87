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

// The limits of a provider's branding.
const (
	maxLogoBytes      = 200 << 10
	maxLogoSidePixels = 4096
	maxNameRunes      = 100
)

// CheckBranding implements SummaryService. It validates the provider's name and logo, and returns
// them with the logo's media type.
func (Service) CheckBranding(_ context.Context, b *fleetv1.Branding) (*fleetv1.Branding, error) {
	if utf8.RuneCountInString(b.GetName()) > maxNameRunes || strings.ContainsFunc(b.GetName(), unicode.IsControl) {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "a shorter name", "the name must be one line of at most %d characters", maxNameRunes)
	}
	mediaType, err := detectLogoType(b.GetLogo())
	if err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "a PNG, JPEG or SVG file; 600 pixels are wide enough", "%w", err)
	}
	return &fleetv1.Branding{Name: b.GetName(), Logo: b.GetLogo(), LogoType: mediaType}, nil
}

// detectLogoType validates a logo by decoding all of it, and returns its media type. The type is
// empty if there is no logo.
func detectLogoType(logo []byte) (string, error) {
	size, format, err := image.DecodeConfig(bytes.NewReader(logo))
	switch {
	case len(logo) == 0:
		return "", nil
	case len(logo) > maxLogoBytes:
		return "", fmt.Errorf("the logo is too large: it may have at most %d KiB", maxLogoBytes>>10)
	// The logo is neither PNG nor JPEG, so it has to be an SVG file.
	case errors.Is(err, image.ErrFormat):
		return "image/svg+xml", checkSVG(logo)
	case max(size.Width, size.Height) > maxLogoSidePixels:
		return "", fmt.Errorf("the logo is too large: it has %d by %d pixels, and may have %d on a side", size.Width, size.Height, maxLogoSidePixels)
	}

	if _, _, err := image.Decode(bytes.NewReader(logo)); err != nil {
		return "", fmt.Errorf("the logo is a damaged image: %w", err)
	}
	return "image/" + format, nil
}

// checkSVG checks that browsers can show the logo: it must be well-formed XML whose root is an svg
// element in the SVG namespace. Scripts and external references need no check, because browsers
// neither run nor load them inside an img element.
func checkSVG(logo []byte) error {
	d := xml.NewDecoder(bytes.NewReader(logo))
	sawRoot := false
	// Ignore the declared character set, because editors declare Latin-1 for plain ASCII.
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }

	for {
		token, err := d.Token()
		start, isStart := token.(xml.StartElement)
		switch {
		case sawRoot && errors.Is(err, io.EOF):
			return nil
		case sawRoot && err != nil:
			return fmt.Errorf("the logo is a damaged SVG file: %w", err)
		case err != nil, isStart && !sawRoot && start.Name.Local != "svg":
			return errors.New("the logo is not a PNG, JPEG or SVG image")
		case isStart && !sawRoot && start.Name.Space != "http://www.w3.org/2000/svg":
			return errors.New(`the logo lacks xmlns="http://www.w3.org/2000/svg", without which browsers show no SVG image`)
		}
		sawRoot = sawRoot || isStart
	}
}
