"""Photos in chat on real nodes, in the app and on the command line."""

import csv
import io
import re
from pathlib import Path

import pytest
from PIL import ExifTags, Image
from tests.node.web.browsers import Browser, page_text
from tests.node.web.pages.test_messages_deletion import ask, chats, is_on_disk

from passby.node.cli import run
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e


def camera_photo():
    """Return a JPEG with a GPS position, which stays near the size limit when it is resized."""
    exif, buffer = Image.Exif(), io.BytesIO()
    exif[ExifTags.Base.Make] = "Camera of the secret maker"
    exif.get_ifd(ExifTags.IFD.GPSInfo)[ExifTags.GPS.GPSLatitude] = (53.0, 57.0, 30.0)
    Image.effect_noise((1400, 1000), 14).save(buffer, "JPEG", exif=exif)
    return buffer.getvalue()


def stored_photo(node, thread):
    """Wait until the last message of a conversation has its photo, and return that message."""

    def last():
        message = node.get(f"/v1/threads/{thread}")["last"]
        return message.get("is_photo_stored") and message

    return wait_for("the photo", last)


def is_stored(home, photo):
    return any(home.pictures_path.rglob(f"{photo}.*"))


def test_a_chat_photo_is_delivered_without_exif_data_and_deleted_with_its_chat(browser_pair):
    anna, bo = browser_pair
    thread = ask(anna, bo, "Banjo", "Is this the same model?")
    path = f"/messages/{chats(bo)['Banjo']}"
    assert bo.post_file(path, "photo", camera_photo(), text="Mine").location == f"{path}#say"
    message = stored_photo(anna.home, thread)
    jpeg = anna.home.client.content(f"/v1/chat-photos/{message['photo']}")
    image = Image.open(io.BytesIO(jpeg))
    assert (message["text"], image.width, dict(image.getexif())) == ("Mine", 1280, {})
    assert len(jpeg) > 100_000
    assert not is_on_disk(bo, "Camera of the secret maker")
    assert "Photo: Mine" in anna.read("/messages")
    source = re.search(r'<img src="(/messages/photos/[^"]+)"', anna.get(f"/messages/{thread}").page)
    assert Browser(anna.home, "door").get(source[1]).page == jpeg.decode(errors="replace")
    assert Browser(anna.home, "look").get(source[1]).status == 403
    with pytest.raises(LocalError):  # the protocol for the photos of listings does not serve it
        anna.home.client.content(f"/v1/pictures/{message['photo']}")

    home = anna.home.home
    assert is_stored(home, message["photo"])
    anna.post(f"/messages/{thread}/delete")
    assert not is_stored(home, message["photo"])
    assert anna.get(source[1]).status >= 400


def test_an_unreadable_file_is_refused_and_sends_nothing(browser_pair):
    anna, bo = browser_pair
    thread = ask(anna, bo, "Flute", "Is it silver?")
    answer = anna.post_file(f"/messages/{thread}", "photo", b"no image", text="Here")
    assert answer.status == 422
    assert "Is it silver?" in page_text(answer)
    assert len(anna.home.get(f"/v1/threads/{thread}")["messages"]) == 1


def test_message_send_attaches_a_photo_with_or_without_a_caption(browser_pair, tmp_path, capsys):
    anna, bo = browser_pair
    thread = ask(anna, bo, "Tuba", "Any dents?")
    Image.new("RGB", (8, 8)).save(tmp_path / "dent.png")
    options = ["--photo", str(tmp_path / "dent.png"), "--home", str(anna.home.home.path)]
    assert run(["message", "send", "tuba", *options]) == 0
    assert capsys.readouterr().out.splitlines()[-1].endswith(": Photo")
    assert stored_photo(bo.home, chats(bo)["Tuba"])["text"] == ""
    assert run(["message", "send", thread[:8], "just", "one", *options]) == 0
    assert capsys.readouterr().out.splitlines()[-1].endswith(": Photo: just one")
    assert run(["message", "send", "nobody's name", *options]) == 2


def test_a_photo_sent_in_a_reply_can_be_saved_and_exported_by_the_recipient(
    browser_pair, tmp_path, capsys
):
    anna, bo = browser_pair
    thread = ask(anna, bo, "Cello", "Any cracks?")

    def command(user, *arguments, exit_code=0):
        assert run([*map(str, arguments), "--home", str(user.home.home.path)]) == exit_code
        return capsys.readouterr().out

    command(bo, "message", "list", "cello", "--save-photos", tmp_path / "saved", exit_code=4)
    replies = {"No cracks on the cello": ["No cracks on the cello"], "": ["cello"]}
    replies |= {"yes": [thread[:8], "yes"], "the back": ["Bo", "the back"]}
    for width, (caption, arguments) in enumerate(replies.items(), 8):
        Image.new("RGB", (width, 8)).save(tmp_path / "photo.png")
        command(anna, "message", "reply", *arguments, "--photo", tmp_path / "photo.png")
        assert anna.home.get(f"/v1/threads/{thread}")["last"]["text"] == caption
    path = f"/v1/threads/{chats(bo)['Cello']}"
    wait_for(
        "all photos",
        lambda: sum(m.get("is_photo_stored", 0) for m in bo.home.get(path)["messages"]) == 4,
    )
    assert "--save-photos ." in command(bo, "message", "list", "cello")
    output = command(bo, "message", "list", "cello", "--save-photos", tmp_path / "saved")
    saved = [Path(file) for file in re.findall(r"(?m)^Saved (.*)", output)]
    assert [Image.open(io.BytesIO(file.read_bytes())).width for file in saved] == [8, 9, 10, 11]

    command(bo, "listing", "export", "everything", tmp_path / "export")
    tables = tmp_path / "export" / "tables"
    with (tables / "messages.csv").open(encoding="utf-8-sig", newline="") as table:
        photos = {row["text"]: row["photo"] for row in csv.DictReader(table)}
    assert (tables / photos["Photo: the back"]).read_bytes() == saved[-1].read_bytes()


def test_a_chat_shows_the_request_button_only_to_the_buyer_and_only_before_a_trade(browser_pair):
    anna, bo = browser_pair
    thread = ask(anna, bo, "Oboe", "Is it still there?")
    path, lot = f"/messages/{chats(bo)['Oboe']}", anna.home.get(f"/v1/threads/{thread}")["lot"]
    assert f'href="/thing/{lot}#ask">Request item' in bo.get(path).page
    assert "Request item" not in anna.read(f"/messages/{thread}")
    bo.home.post("/v1/trades", {"lot": lot})
    assert "Request item" not in bo.read(path)


def test_the_message_box_of_a_trade_sends_text_with_or_without_a_photo(browser_pair):
    anna, bo = browser_pair
    thread = ask(anna, bo, "Harp", "Is it tuned?")
    lot = anna.home.get(f"/v1/threads/{thread}")["lot"]
    path = f"/trade/{bo.home.post('/v1/trades', {'lot': lot})['id']}"
    anna.home.wait_for_trade(path.rpartition("/")[2])
    assert anna.post_file(f"{path}/say", "photo", b"", text="Only text").status == 303
    wait_for("the text", lambda: "Only text" in bo.read(path))
    sent = anna.post_file(f"{path}/say", "photo", camera_photo(), text="Like this")
    assert sent.location == f"{path}#say"
    wait_for("the photo", lambda: 'alt="Photo from Anna"' in bo.get(path).page)
    assert "Like this" in bo.read(path)
