//go:build integration || pictures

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

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// Screenshot saves a screenshot of the whole page in the directory $QUORATE_SCREENSHOTS, if that variable is set.
func (p *Page) Screenshot(name string) {
	p.t.Helper()
	p.captureScreenshot(name, "({x: 0, y: 0, scale: 1, width: innerWidth, height: document.body.offsetHeight})")
}

// ScreenshotElements saves a screenshot of the rectangle around the elements that match a CSS selector. See [Page.Screenshot].
func (p *Page) ScreenshotElements(name, selector string) {
	p.t.Helper()
	p.captureScreenshot(name, fmt.Sprintf(`(() => {
		const boxes = [...document.querySelectorAll(%q)].map(e => e.getBoundingClientRect());
		const x = Math.max(0, Math.min(...boxes.map(b => b.left)) - 20), y = Math.max(0, Math.min(...boxes.map(b => b.top)) - 4);
		return {x: x + scrollX, y: y + scrollY, scale: 1, width: Math.max(...boxes.map(b => b.right)) - x + 8, height: Math.max(...boxes.map(b => b.bottom)) - y + 4};
	})()`, selector))
}

// captureScreenshot saves a screenshot of the rectangle that the JavaScript expression clip returns.
func (p *Page) captureScreenshot(name, clip string) {
	p.t.Helper()
	folder := os.Getenv("QUORATE_SCREENSHOTS")
	if folder == "" {
		return
	}

	rectangle, err := run(p, chromedp.Evaluate[*page.Viewport](clip))
	if err != nil {
		p.t.Fatalf("measure the screenshot %s: %v", name, err)
	}
	shot := call(p, page.CaptureScreenshot, page.CaptureScreenshotParams{Clip: rectangle, CaptureBeyondViewport: new(true)})

	picture, err := png.Decode(bytes.NewReader(shot.Data))
	if err == nil {
		var small bytes.Buffer
		err = errors.Join(png.Encode(&small, reduceColors(picture)), os.WriteFile(filepath.Join(folder, name+".png"), small.Bytes(), 0o600))
	}
	if err != nil {
		p.t.Fatalf("save a screenshot: %v", err)
	}
}

// reduceColors reduces a picture to its 128 most frequent colors. A page has few colors, apart from the antialiasing of text.
func reduceColors(picture image.Image) image.Image {
	area, counts := picture.Bounds(), map[color.Color]int{}
	for y := area.Min.Y; y < area.Max.Y; y++ {
		for x := area.Min.X; x < area.Max.X; x++ {
			counts[picture.At(x, y)]++
		}
	}
	colors := slices.SortedFunc(maps.Keys(counts), func(a, b color.Color) int { return cmp.Compare(counts[b], counts[a]) })
	small := image.NewPaletted(area, colors[:min(len(colors), 128)])
	draw.Draw(small, area, picture, area.Min, draw.Src)
	return small
}
