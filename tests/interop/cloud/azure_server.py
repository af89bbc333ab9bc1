"""One account of Azure Blob Storage with its login server. It checks shared keys, shared access signatures and tokens."""
import base64
import email.parser
import hmac
import json
import re
import secrets
import urllib.parse

from store_server import Answer, Blob, Request, StoreServer, elements, page, xml

ACCOUNT, TENANT, CLIENT = "acme", "tenant-1", "client-1"
SIGNED_HEADERS = ("Content-Encoding", "Content-Language", "Content-Length", "Content-MD5", "Content-Type", "Date", "If-Modified-Since",
                  "If-Match", "If-None-Match", "If-Unmodified-Since", "Range")
SAS_VERSION = "2022-11-02"
# The SDK expects them in each answer.
USUAL_HEADERS = {"x-ms-request-id": "1", "x-ms-version": "2023-11-03", "x-ms-request-server-encrypted": "true"}


class AzureServer(StoreServer):
    def __init__(self) -> None:
        super().__init__()
        self.key = base64.b64encode(secrets.token_bytes(64)).decode()
        self.client_secret, self.token = secrets.token_hex(16), secrets.token_hex(16)
        # With a hierarchical namespace, each folder is listed and found as an empty blob.
        self.has_directories = False
        self.knows_start_from = True
        self.blocks: dict[tuple[str, str], bytes] = {}

    def sas_token(self, container: str, permissions: str = "racwdl") -> str:
        """A service SAS for a container."""
        query = {"sv": SAS_VERSION, "sr": "c", "sp": permissions, "se": "2999-01-01T00:00:00Z"}
        return urllib.parse.urlencode(query | {"sig": self.sas_signature(container, query)})

    def sas_signature(self, container: str, query: dict[str, str]) -> str:
        fields = [query["sp"], "", query["se"], f"/blob/{ACCOUNT}/{container}", "", "", "", query["sv"], query["sr"], *[""] * 7]
        return self.sign("\n".join(fields))

    def sign(self, text: str) -> str:
        return base64.b64encode(hmac.digest(base64.b64decode(self.key), text.encode(), "sha256")).decode()

    def answer(self, request: Request) -> Answer:
        if request.path == f"/{TENANT}/oauth2/v2.0/token":
            return self.log_in(dict(urllib.parse.parse_qsl(request.body.decode())))
        answer = self.route(request)
        answer.headers |= USUAL_HEADERS
        if request.method == "HEAD" and answer.status >= 400:
            # The SDK would parse the missing body.
            answer.headers.pop("Content-Type", None)
        return answer

    def log_in(self, form: dict[str, str]) -> Answer:
        expected = {"client_id": CLIENT, "grant_type": "client_credentials", "scope": "https://storage.azure.com/.default"}
        if expected.items() <= form.items() and self.client_secret in (form.get("client_secret"), form.get("client_assertion")):
            return Answer(200, json.dumps({"token_type": "Bearer", "expires_in": 3599, "access_token": self.token}).encode())
        return Answer(401, b'{"error":"invalid_client","error_description":"AADSTS7000215: Invalid client secret provided."}')

    def route(self, request: Request) -> Answer:
        account, container, key = [*request.path[1:].split("/", 2), "", ""][:3]
        query = request.query
        if "action" in query:
            # So answers an account without the Data Lake API.
            return Answer(400)
        if account != ACCOUNT:
            return error(400, "InvalidUri")
        if refusal := self.check_login(request, container):
            return refusal
        if container not in self.buckets:
            return error(404, "ContainerNotFound")
        if query.get("comp") == "list":
            return self.list_blobs(container, query)
        if query.get("comp") == "batch":
            return self.batch(request)
        if query.get("restype") == "container":
            state = {"x-ms-lease-state": "available", "x-ms-lease-status": "unlocked", "x-ms-has-immutability-policy": "false",
                     "x-ms-has-legal-hold": "false", "x-ms-default-encryption-scope": "none", "x-ms-deny-encryption-scope-override": "false"}
            return error(409, "ContainerAlreadyExists") if request.method == "PUT" else Answer(200, headers=Blob(b"").headers | state)
        if request.method == "PUT":
            return self.write(request, container, key)
        if request.method == "DELETE":
            return Answer(202) if self.buckets[container].pop(key, None) else error(404, "BlobNotFound")
        return self.read(request, container, key)

    def check_login(self, request: Request, container: str) -> Answer | None:
        query, given = request.query, request.headers.get("Authorization", "")
        if "sig" in query:
            if query["sig"] != self.sas_signature(container, query):
                return error(403, "AuthenticationFailed")
            needed = {"list": "l", "batch": ""}.get(query.get("comp", ""), {"PUT": "w", "DELETE": "d"}.get(request.method, "r"))
            return None if needed in query["sp"] else error(403, "AuthorizationPermissionMismatch")
        if not given.startswith("SharedKey "):
            return None if given == f"Bearer {self.token}" else error(401, "InvalidAuthenticationInfo")
        headers = {name.lower(): value.strip() for name, value in request.headers.items()}
        if headers.get("content-length") == "0":
            del headers["content-length"]
        lines = [request.method, *(headers.get(name.lower(), "") for name in SIGNED_HEADERS),
                 *(f"{name}:{value}" for name, value in sorted(headers.items()) if name.startswith("x-ms-")),
                 f"/{ACCOUNT}{request.target.partition('?')[0]}", *sorted(f"{name.lower()}:{value}" for name, value in query.items())]
        signature = self.sign("\n".join(lines))
        return None if given == f"SharedKey {ACCOUNT}:{signature}" else error(403, "AuthenticationFailed")

    def directories(self, container: str) -> set[str]:
        keys = self.buckets[container] if self.has_directories else {}
        return {key[:slash.start()] for key in keys for slash in re.finditer("/", key)}

    def read(self, request: Request, container: str, key: str) -> Answer:
        wanted = request.headers.get("x-ms-range") or request.headers.get("Range")
        if wanted and wanted.startswith("bytes=-"):
            return error(400, "InvalidHeaderValue")
        if key in self.directories(container):
            return Blob(b"").read(None, {"x-ms-meta-hdi_isfolder": "true"})
        if not (blob := self.buckets[container].get(key)):
            return error(404, "BlobNotFound")
        if request.headers.get("If-Match", blob.etag).strip('"') != blob.etag.strip('"'):
            return error(412, "ConditionNotMet")
        return blob.read(wanted, {"x-ms-blob-type": "BlockBlob", "x-ms-creation-time": blob.headers["Last-Modified"],
                                  "x-ms-server-encrypted": "true"})

    def write(self, request: Request, container: str, key: str) -> Answer:
        kind, content = request.query.get("comp"), request.body
        if kind == "lease" and (blob := self.buckets[container].get(key)):
            # pyarrow takes one before it deletes. Lake takes none, so they exclude nothing here.
            lease = request.headers.get("x-ms-proposed-lease-id")
            return Answer(201 if lease else 200, headers=blob.headers | {"x-ms-lease-id": lease or ""})
        if kind == "lease":
            return error(404, "BlobNotFound")
        if kind == "block":
            self.blocks[request.path, request.query["blockid"]] = content
            return Answer(201)
        if kind == "blocklist":
            names = [(request.path, name) for name in re.findall(r"<(?:Uncommitted|Latest)>([^<]*)", content.decode())]
            if not all(name in self.blocks for name in names) or len({len(name) for _, name in names}) > 1:
                return error(400, "InvalidBlockList")
            content = b"".join(self.blocks[name] for name in names)
        elif kind or request.headers.get("x-ms-blob-type") != "BlockBlob":
            return error(400, "MissingRequiredHeader")
        if self.has_conditions and request.headers.get("If-None-Match") == "*" and key in self.buckets[container]:
            # Azure has both answers.
            return secrets.choice([error(409, "BlobAlreadyExists"), error(412, "ConditionNotMet")])
        return Answer(201, headers=self.put(container, key, content).headers)

    def list_blobs(self, container: str, query: dict[str, str]) -> Answer:
        prefix, delimiter, blobs = query.get("prefix", ""), query.get("delimiter", ""), self.buckets[container]
        first = query.get("startFrom", "") if self.knows_start_from else ""
        names = [name for name in {*blobs, *(() if delimiter else self.directories(container))} if name >= first]
        keys, folders, last = page(names, prefix, delimiter, bytes.fromhex(query.get("marker", "")).decode())
        entries = [f"<BlobPrefix>{elements({'Name': folder})}</BlobPrefix>" for folder in folders]
        for key in keys:
            blob = blobs.get(key, Blob(b""))
            properties = {"Last-Modified": blob.headers["Last-Modified"], "Etag": blob.etag.strip('"'), "Content-Length": len(blob.content),
                          "Content-Type": "application/octet-stream", "BlobType": "BlockBlob"}
            kind = elements({"ResourceType": "file" if key in blobs else "directory"}) if self.has_directories else ""
            entries.append(f"<Blob>{elements({'Name': key})}<Properties>{elements(properties)}{kind}</Properties></Blob>")
        content = f"{elements({'Prefix': prefix})}<Blobs>{''.join(entries)}</Blobs>{elements({'NextMarker': last.encode().hex()})}"
        return xml(200, f'EnumerationResults ContainerName="{container}"', content)

    def batch(self, request: Request) -> Answer:
        """Each part is a request with its own login."""
        boundary = request.headers["Content-Type"].partition("boundary=")[2]
        parts, text = request.body.decode().split(f"--{boundary}")[1:-1], ""
        if not 0 < len(parts) <= 256:
            return error(400, "InvalidInput")
        for part in parts:
            outer, _, inner = part.partition("\r\n\r\n")
            line, _, headers = inner.partition("\r\n")
            method, target, _ = line.split()
            answer = self.route(Request(method, target, email.parser.HeaderParser().parsestr(headers), b""))
            number, code = re.findall(r"Content-ID: (\d+)", outer, re.IGNORECASE)[0], answer.headers.get("x-ms-error-code")
            text += f"--batchresponse_1\r\nContent-Type: application/http\r\nContent-ID: {number}\r\n\r\n"
            text += f"HTTP/1.1 {answer.status} {code or 'Accepted'}\r\n" + (f"x-ms-error-code: {code}\r\n" if code else "")
            text += "x-ms-request-id: 1\r\n\r\n"
        return Answer(202, f"{text}--batchresponse_1--\r\n".encode(), {"Content-Type": "multipart/mixed; boundary=batchresponse_1"})


def error(status: int, code: str) -> Answer:
    return xml(status, "Error", elements({"Code": code, "Message": code}), {"x-ms-error-code": code})
