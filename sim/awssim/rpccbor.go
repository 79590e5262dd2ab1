package awssim

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"path"
	"reflect"

	"github.com/aws/smithy-go/encoding/cbor"
)

// rpcCBOR is the protocol of CloudWatch, Smithy's rpcv2Cbor. The path names the operation, and both bodies are CBOR.
type rpcCBOR struct {
	// shapes is the namespace of error names.
	shapes string
	// legacy maps error codes to those of the service's former query protocol, as in [awsJSON].
	legacy map[string]string
}

const cborProtocol = "rpc-v2-cbor"

func (rpcCBOR) parse(r *http.Request, body []byte) (string, func(any) error, error) {
	if r.Header.Get("Smithy-Protocol") != cborProtocol {
		return "", nil, refuse("UnknownOperationException", "the simulated service speaks %s only", cborProtocol)
	}
	decode := func(in any) error {
		if len(body) == 0 {
			return nil
		}
		sent, err := cbor.Decode(body)
		if err != nil {
			return refuse("SerializationException", "%v", err)
		}
		text, err := json.Marshal(fromCBOR(sent))
		if err != nil {
			return refuse("SerializationException", "%v", err)
		}
		strict := json.NewDecoder(bytes.NewReader(text))
		strict.DisallowUnknownFields() // reject parameters that are not simulated
		if err := strict.Decode(in); err != nil {
			return refuse("SerializationException", "%v", err)
		}
		return nil
	}
	return path.Base(r.URL.Path), decode, nil
}

func (rpcCBOR) encodeResult(_, requestID string, out any) (response, error) {
	return cborResponse(http.StatusOK, requestID, out), nil
}

func (p rpcCBOR) encodeError(requestID string, e *apiError) response {
	body := struct {
		Type    string `json:"__type"`
		Message string `json:"message"`
	}{p.shapes + "#" + e.Code, e.Message}
	r := cborResponse(e.Status, requestID, body)
	r.header["X-Amzn-Query-Error"] = cmp.Or(p.legacy[e.Code], e.Code) + ";Sender"
	return r
}

func cborResponse(status int, requestID string, body any) response {
	return response{
		status: status, contentType: "application/cbor", body: cbor.Encode(toCBOR(reflect.ValueOf(body))),
		header: map[string]string{"X-Amzn-RequestId": requestID, "Smithy-Protocol": cborProtocol},
	}
}
