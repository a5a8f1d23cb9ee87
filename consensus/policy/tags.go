package policy

import "github.com/tailscale/hujson"

// DeclareTag returns a policy's text with a tag added to its "tags". A policy without that key is
// returned unchanged. The rest of the text is preserved, including comments.
func DeclareTag(text []byte, tag string) ([]byte, error) {
	root, err := hujson.Parse(text)
	if err != nil || root.Find("/tags") == nil || root.Find("/tags/tag:"+tag) != nil {
		return text, err
	}

	root = root.Clone() // Patch could otherwise write into text
	err = root.Patch([]byte(`[{"op": "add", "path": "/tags/tag:` + tag + `", "value": {}}]`))
	return root.Pack(), err
}
