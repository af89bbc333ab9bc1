"""Google Cloud Storage: its XML API, and as much of its JSON API as pyarrow needs. It checks the tokens of one service account."""
import base64
import datetime
import functools
import hashlib
import json
import re
import subprocess
import time
import uuid

from bucket_server import BucketServer, error
from store_server import Answer, Blob, Request, page

EMAIL = "loader@project.test"
# What PKCS #1 puts before a digest of SHA-256.
DIGEST_INFO = bytes.fromhex("003031300d060960864801650304020105000420")


@functools.cache
def key_pair(name: str) -> tuple[str, int]:
    """A private key of RSA in PEM, and its modulus. Each name has its own."""
    private = subprocess.run(["openssl", "genpkey", "-algorithm", "RSA"], check=True, capture_output=True, text=True).stdout
    modulus = subprocess.run(["openssl", "rsa", "-noout", "-modulus"], input=private, check=True, capture_output=True, text=True).stdout
    return private, int(modulus.partition("=")[2], 16)


class GoogleServer(BucketServer):
    create_header = ("x-goog-if-generation-match", "0")

    def __init__(self) -> None:
        super().__init__()
        self.is_public = False
        self.sessions: dict[str, tuple[str, bytearray]] = {}

    def key(self, name: str = "valid") -> str:
        """The JSON key of the service account. The server knows only the valid one."""
        return json.dumps({"type": "service_account", "client_email": EMAIL, "private_key_id": name, "private_key": key_pair(name)[0],
                           "token_uri": f"{self.url}/token"})

    def answer(self, request: Request) -> Answer:
        token = request.headers.get("Authorization", "").removeprefix("Bearer").strip()
        if not is_valid(token) and not (self.is_public and not token and request.method in ("GET", "HEAD")):
            return error(401, "AuthenticationRequired") if token else error(403, "AccessDenied", "anonymous callers have no access")
        if named := re.fullmatch(r"(?:/upload)?/storage/v1/b/([^/]+)(/o)?(?:/(.*))?", request.path):
            return self.answer_json(request, named[1], named[3] or "") if named[2] else as_json({"name": named[1]})
        bucket, _, key = request.path[1:].partition("/")
        blob = self.buckets.get(bucket, {}).get(key)
        # One name takes one write a second.
        if request.method == "PUT" and blob and self.create_header[0] not in request.headers:
            if datetime.datetime.now(datetime.UTC) - blob.written < datetime.timedelta(seconds=1):
                return error(429, "SlowDown")
        return super().answer(request)

    def answer_json(self, request: Request, bucket: str, key: str) -> Answer:
        query, blobs = request.query, self.buckets[bucket]
        if "uploadType" in query:
            return self.upload_json(request, bucket)
        if not key:
            keys, folders, last = page(blobs, query.get("prefix", ""), query.get("delimiter", ""), query.get("pageToken", ""))
            return as_json({"items": [resource(bucket, key, blobs[key]) for key in keys], "prefixes": folders, "nextPageToken": last})
        if key not in blobs:
            return as_json({"error": {"code": 404, "message": "No such object"}}, 404)
        if request.method == "DELETE":
            del blobs[key]
            return Answer(204)
        if query.get("alt") == "media":
            return blobs[key].read(request.headers.get("Range"), {"x-goog-generation": "1"})
        return as_json(resource(bucket, key, blobs[key]))

    def upload_json(self, request: Request, bucket: str) -> Answer:
        query = request.query
        if query["uploadType"] == "multipart":
            boundary = request.headers["Content-Type"].partition("boundary=")[2].encode()
            described, content = (part.partition(b"\r\n\r\n")[2][:-2] for part in request.body.split(b"--" + boundary)[1:3])
            key = query.get("name") or json.loads(described)["name"]
        elif "upload_id" not in query:
            self.sessions[name := uuid.uuid4().hex] = (query.get("name") or json.loads(request.body)["name"], bytearray())
            return Answer(200, headers={"Location": f"{self.url}{request.path}?uploadType=resumable&upload_id={name}"})
        else:
            key, received = self.sessions[query["upload_id"]]
            received += request.body
            if request.headers["Content-Range"].endswith("/*"):
                return Answer(308, headers={"Range": f"bytes=0-{len(received) - 1}"})
            content = bytes(received)
        return as_json(resource(bucket, key, self.put(bucket, key, content)))


def is_valid(token: str) -> bool:
    """Whether it is a JWT that the service account has signed, and that has not expired."""
    if token.count(".") != 2:
        return False
    header, claims, signature = (base64.urlsafe_b64decode(part + "==") for part in token.split("."))
    signed = pow(int.from_bytes(signature), 65537, key_pair("valid")[1]).to_bytes(len(signature) + 1)
    is_signed = signed.endswith(b"\xff" + DIGEST_INFO + hashlib.sha256(token.rpartition(".")[0].encode()).digest())
    return is_signed and json.loads(header)["alg"] == "RS256" and json.loads(claims)["iss"] == EMAIL and json.loads(claims)["exp"] > time.time()


def resource(bucket: str, key: str, blob: Blob) -> dict[str, str]:
    return {"bucket": bucket, "name": key, "size": str(len(blob.content)), "generation": "1", "updated": blob.written.isoformat()}


def as_json(value: object, status: int = 200) -> Answer:
    return Answer(status, json.dumps(value).encode(), {"Content-Type": "application/json"})
