package browsertest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// Shoot keeps a picture of the whole page in the folder QUORATE_SCREENSHOTS, if somebody wants to see it.
func (p *Page) Shoot(name string) {
	p.t.Helper()
	p.shoot(name, "({x: 0, y: 0, scale: 1, width: innerWidth, height: document.body.offsetHeight})")
}

// ShootElements is [Page.Shoot] for the rectangle around the elements that a CSS selector matches.
func (p *Page) ShootElements(name, selector string) {
	p.t.Helper()
	p.shoot(name, fmt.Sprintf(`(() => {
		const boxes = [...document.querySelectorAll(%q)].map(e => e.getBoundingClientRect());
		const x = Math.max(0, Math.min(...boxes.map(b => b.left)) - 20), y = Math.max(0, Math.min(...boxes.map(b => b.top)) - 4);
		return {x: x + scrollX, y: y + scrollY, scale: 1, width: Math.max(...boxes.map(b => b.right)) - x + 8, height: Math.max(...boxes.map(b => b.bottom)) - y + 4};
	})()`, selector))
}

// shoot takes the rectangle that a JavaScript expression gives.
func (p *Page) shoot(name, clip string) {
	p.t.Helper()
	folder := os.Getenv("QUORATE_SCREENSHOTS")
	if folder == "" {
		return
	}
	whole := p.Eval(clip)
	var shot struct{ Data []byte }
	p.do("Page.captureScreenshot", map[string]any{"captureBeyondViewport": true, "clip": whole}, &shot)
	picture, err := png.Decode(bytes.NewReader(shot.Data))
	if err == nil {
		var small bytes.Buffer
		err = errors.Join(png.Encode(&small, thrifty(picture)), os.WriteFile(filepath.Join(folder, name+".png"), small.Bytes(), 0o600))
	}
	if err != nil {
		p.t.Fatalf("keep a picture: %v", err)
	}
}

// thrifty leaves a picture the colours that it has most of. A page has few, and shades of them at the edges of letters.
func thrifty(picture image.Image) image.Image {
	area, seen := picture.Bounds(), map[color.Color]int{}
	for y := area.Min.Y; y < area.Max.Y; y++ {
		for x := area.Min.X; x < area.Max.X; x++ {
			seen[picture.At(x, y)]++
		}
	}
	colours := slices.SortedFunc(maps.Keys(seen), func(a, b color.Color) int { return cmp.Compare(seen[b], seen[a]) })
	small := image.NewPaletted(area, colours[:min(len(colours), 128)])
	draw.Draw(small, area, picture, area.Min, draw.Src)
	return small
}
