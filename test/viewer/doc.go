// Package viewer opens desktops as the console's page does, for benchmarks and
// scenarios that need no browser.
//
//	warren desktop --no-open --> address --Open--> a bearer, then the page's WebSocket
//
// What comes of it are a device's messages as a page gets them (package
// session/screen), and words in JSON. It paints nothing.
package viewer
