"""Photos: what one shows, by a model that runs on this machine and is fetched when it is wanted."""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.feature import NodeFeature, route

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.features.photo_recognition.responses import LikeThings, ModelState, PhotoNames
    from passby.node.features.photo_recognition.suggestions import Looks


class PhotoRecognitionFeature(NodeFeature):
    """Names what own photos show."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.photo_recognition.model_manager import PhotoModel

        self._node, self._model = node, PhotoModel(node.home)
        self._looks: Looks | None = None
        node.tasks["fetching the model for photos"] = self._model.run

    @route("GET /v1/photo-model")
    async def model(self) -> ModelState:
        """Tell whether the model that names photos is here."""
        return self._model.state()

    @route("POST /v1/photo-model")
    async def want(self, wanted: bool = True) -> ModelState:  # noqa: FBT001, FBT002  # a question of the API
        """Begin to fetch the model from the Hugging Face hub; or delete it."""
        self._model.want(wanted=wanted)
        return self._model.state()

    @route("GET /v1/pictures/{id}/names")
    async def names(self, id: str, several: bool = False) -> PhotoNames:  # noqa: FBT001, FBT002  # the same
        """Return three names for what a photo shows; with `several`, one for each thing in it."""
        looks = self._looking()
        return (
            {"names": await looks.several(id), "gtin": None} if several else await looks.names(id)
        )

    @route("GET /v1/pictures/{id}/mine")
    async def mine(self, id: str) -> LikeThings:
        """Return which things at home a photo may show; ask again while photos are `left`."""
        return await self._looking().mine(id)

    def _looking(self) -> Looks:
        from passby.node.features.photo_recognition.suggestions import Looks

        self._looks = self._looks or Looks(self._node, self._model)
        return self._looks
