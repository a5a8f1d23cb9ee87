// Command look opens a device's desktop without a browser, says so when there is
// a picture, and looks on until it is ended. With -video it ends at the first frame of video.
//
//	look "$(warren desktop DEVICE --no-open)" DEVICE
package main
