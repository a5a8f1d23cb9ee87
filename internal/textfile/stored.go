package textfile

import (
	"bytes"

	"golang.org/x/text/encoding/unicode"
)

// DecodeStored converts a signed script or a stored SNMP profile to UTF-8. Releases up to 069cf475
// stored these files unconverted, and read one as UTF-16 without a byte order mark if its first
// character had a zero byte. These rules cannot change, since a script has to keep the meaning that
// it had when it was signed. A file that is not UTF-16 is not converted, even if it is not valid
// UTF-8.
func DecodeStored(file []byte) []byte {
	evenPart := file[:len(file)&^1]
	hasMark := bytes.HasPrefix(file, []byte("\xff\xfe")) || bytes.HasPrefix(file, []byte("\xfe\xff"))
	isUnmarkedUTF16 := len(file) > 0 && len(file) == len(evenPart) && (file[0] == 0) != (file[1] == 0)

	if hasMark || isUnmarkedUTF16 {
		order := unicode.LittleEndian
		if file[0] == 0 {
			order = unicode.BigEndian
		}
		file, _ = unicode.UTF16(order, unicode.UseBOM).NewDecoder().Bytes(evenPart) // a mark overrides the order
	}
	return bytes.TrimLeft(file, "\ufeff")
}
