"""API for recognising items in photos, with a local model that is downloaded on request."""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.feature import NodeFeature, route
from passby.node.features.photo_recognition.responses import LikeThings, ModelState, PhotoNames

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.features.photo_recognition.suggestions import PhotoRecogniser


class PhotoRecognitionFeature(NodeFeature):
    """Feature that suggests names for the items in the user's photos, and manages its model."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.photo_recognition.model_manager import PhotoModel

        self._node, self._model = node, PhotoModel(node.home)
        self._recogniser: PhotoRecogniser | None = None
        node.tasks["fetching the model for photos"] = self._model.run

    @route("GET /v1/photo-model")
    async def model(self) -> ModelState:
        """Return whether the photo recognition model is installed, and the download progress."""
        return self._model.state()

    @route("POST /v1/photo-model")
    async def want(self, wanted: bool = True) -> ModelState:  # noqa: FBT001, FBT002 - API parameter
        """Start downloading the photo recognition model from the Hugging Face hub, or delete it.

        Args:
            wanted: False deletes the model.
        """
        self._model.want(wanted=wanted)
        return self._model.state()

    @route("GET /v1/pictures/{id}/names")
    async def names(self, id: str, several: bool = False) -> PhotoNames:  # noqa: FBT001, FBT002 - API parameter
        """Suggest up to three names for the item in a photo that is already on your node.

        Args:
            id: The photo's id.
            several: The photo shows several items, so suggest one name for each.
        """
        recogniser = self._get_recogniser()
        return (
            {"names": await recogniser.several(id), "gtin": None}
            if several
            else await recogniser.names(id)
        )

    @route("GET /v1/pictures/{id}/mine")
    async def mine(self, id: str) -> LikeThings:
        """Identify which of your items a photo shows.

        The node compares the photo with those in your inventory, each of which it must analyse
        once. Each request analyses four more and caches the results. Repeat it until `left` is 0.
        """
        return await self._get_recogniser().mine(id)

    def _get_recogniser(self) -> PhotoRecogniser:
        from passby.node.features.photo_recognition.suggestions import PhotoRecogniser

        self._recogniser = self._recogniser or PhotoRecogniser(self._node, self._model)
        return self._recogniser
